package cri

import (
	"context"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// FindImagesDir asks an external runtime where it keeps its images, until it answers. The result returns that directory, and
// fallback until it is known. It never blocks, so a hung runtime cannot delay an eviction through it.
func FindImagesDir(ctx context.Context, images Images, fallback string) func() string {
	var dir atomic.Pointer[string]
	dir.Store(&fallback)
	go func() {
		_ = wait.PollUntilContextCancel(ctx, time.Second, true, func(ctx context.Context) (bool, error) {
			info, _ := images.ImageFsInfo(ctx, &runtimeapi.ImageFsInfoRequest{}) // the node's status reports a runtime that fails
			for _, store := range info.GetImageFilesystems() {
				if path := store.GetFsId().GetMountpoint(); path != "" {
					dir.Store(&path)
					return true, nil
				}
			}
			return false, nil
		})
	}()
	return func() string { return *dir.Load() }
}
