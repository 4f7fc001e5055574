package cni

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// Attached returns the number of sandboxes recorded in stateDir whose network namespace still exists.
func Attached(stateDir string) (sandboxes int) {
	// Ignore unreadable records; cni.New logs them.
	all, _ := records{stateDir}.all()
	for _, r := range all {
		if r.live() {
			sandboxes++
		}
	}
	return sandboxes
}

// PrepareDetach returns a function that detaches all sandboxes recorded in stateDir. Their network namespaces are held
// open until it is called, so the plugins can still enter them after the pods have exited.
func PrepareDetach(stateDir string) (detach func(context.Context) error) {
	s := records{stateDir}
	all, err := s.all()
	var namespaces []*os.File
	for i, r := range all {
		if f, err := os.Open(r.Runtime.NetNS); err == nil {
			namespaces = append(namespaces, f)
			all[i].Runtime.NetNS = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd())
		}
	}
	return func(ctx context.Context) error {
		failed := []error{err}
		for _, r := range all {
			failed = append(failed, s.detach(ctx, r))
		}
		for _, f := range namespaces {
			f.Close()
		}
		return errors.Join(failed...)
	}
}
