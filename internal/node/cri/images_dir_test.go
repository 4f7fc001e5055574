package cri

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// lateImages fails until it is asked for the third time.
type lateImages struct {
	Images
	calls int
}

func (l *lateImages) ImageFsInfo(context.Context, *runtimeapi.ImageFsInfoRequest) (*runtimeapi.ImageFsInfoResponse, error) {
	if l.calls++; l.calls < 3 {
		return nil, errors.New("not yet")
	}
	store := &runtimeapi.FilesystemUsage{FsId: &runtimeapi.FilesystemIdentifier{Mountpoint: "/var/lib/other"}}
	return &runtimeapi.ImageFsInfoResponse{ImageFilesystems: []*runtimeapi.FilesystemUsage{store}}, nil
}

func TestImagesDirIsTheRuntimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		images := &lateImages{}
		dir := FindImagesDir(t.Context(), images, "/data")
		synctest.Wait()
		if got := dir(); got != "/data" {
			t.Errorf("before the runtime has answered: %q", got)
		}
		synctest.Sleep(time.Minute)
		if got := dir(); got != "/var/lib/other" || images.calls != 3 {
			t.Errorf("%q after %d calls", got, images.calls)
		}
	})
}
