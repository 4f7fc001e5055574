package cni

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// Attached returns how many sandboxes with a record in stateDir have not ended.
func Attached(stateDir string) (sandboxes int) {
	all, _ := records{stateDir}.all() // those that can't be read are logged by New
	for _, r := range all {
		if r.live() {
			sandboxes++
		}
	}
	return sandboxes
}

// PrepareDetach returns a function that detaches all sandboxes with a record in stateDir. Until that is called it
// keeps their network namespaces open, so that the plugins find them although the pods have ended in between.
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
