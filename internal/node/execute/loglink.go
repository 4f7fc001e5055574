package execute

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/node/container"
)

// linkLog creates a symlink in the LogLinks directory to the log of the container being started. Log collectors parse
// the pod, namespace, container name and container ID from the symlink's name. The target is a relative path, so the
// symlink still works when both directories are mounted under another parent.
func (e *Executor) linkLog(r Request, id string) error {
	if e.LogLinks == "" {
		return nil
	}
	log := filepath.Join(container.PodLogDir(e.Node().LogDir, r.Pod), container.LogPath(r.Action.Container, int(r.Action.Attempt)))
	target, err := filepath.Rel(e.LogLinks, log)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(e.LogLinks, 0o755); err != nil {
		return err
	}
	name := container.LogLinkName(r.Pod, r.Action.Container, id)
	if err := os.Symlink(target, filepath.Join(e.LogLinks, name)); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// removeLogLinks removes the pod's links whose logs no longer exist.
func (e *Executor) removeLogLinks(pod *v1.Pod) error {
	if e.LogLinks == "" {
		return nil
	}
	links, err := filepath.Glob(filepath.Join(e.LogLinks, container.LogLinkPattern(pod)))
	if err != nil {
		return err
	}
	var errs []error
	for _, link := range links {
		if _, err := os.Stat(link); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("remove link to log: %w", err))
		}
	}
	return errors.Join(errs...)
}
