// Package journal persists each pod's podlife.Memory in one small file, replaced as a whole, so that it survives the
// agent being killed at any moment.
//
// Writes are not fsynced, because a power failure also destroys the containers that the journal describes. An empty or
// truncated file is treated as absent.
package journal

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

const suffix = ".json"

// Entry is the state of one pod that is saved across agent restarts.
type Entry struct {
	UID       types.UID      `json:"uid"`
	Namespace string         `json:"namespace"`
	Name      string         `json:"name"`
	Memory    podlife.Memory `json:"memory"`
	// Source is the origin of a static pod, "file" or "http". It is empty for a pod from the API.
	Source string `json:"source,omitempty"`
	// Pod has the part of the spec that is needed to stop the pod (grace period, containers, hooks) if it is deleted
	// from the API while the agent is down.
	Pod *v1.PodSpec `json:"spec,omitempty"`
}

// Skeleton reconstructs a partial Pod from the entry.
func (e Entry) Skeleton() *v1.Pod {
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: e.UID, Namespace: e.Namespace, Name: e.Name}}
	if e.Source != "" {
		pod.Annotations = map[string]string{podlife.AnnotationSource: e.Source}
	}
	if e.Pod != nil {
		pod.Spec = *e.Pod.DeepCopy()
	}
	return pod
}

// Journal stores the agent's pod state in a directory, one file per pod. It is safe for concurrent use, except for
// concurrent calls of Save for the same pod.
type Journal struct {
	dir string

	mu    sync.Mutex
	saved map[types.UID][]byte // content of the files, to skip writes that change nothing
}

// Open returns the Journal stored in dir, creating the directory if needed.
func Open(dir string) (*Journal, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open journal: %w", err)
	}
	return &Journal{dir: dir, saved: map[types.UID][]byte{}}, nil
}

// Load returns all readable entries. Unreadable files are renamed to *.bad and reported in the error.
func (j *Journal) Load() (map[types.UID]Entry, error) {
	files, err := os.ReadDir(j.dir)
	if err != nil {
		return nil, fmt.Errorf("load journal: %w", err)
	}
	entries := map[types.UID]Entry{}
	var errs []error
	for _, f := range files {
		name, ok := strings.CutSuffix(f.Name(), suffix)
		if !ok || f.IsDir() {
			continue
		}
		e, err := j.read(f.Name())
		if err == nil && string(e.UID) != name {
			err = fmt.Errorf("entry belongs to a different pod, %q", e.UID)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("journal %s: %w", f.Name(), err))
			// Rename the file so that the next Load skips it.
			_ = os.Rename(j.path(f.Name()), j.path(f.Name()+".bad"))
			continue
		}
		entries[e.UID] = e
	}
	return entries, errors.Join(errs...)
}

func (j *Journal) read(file string) (Entry, error) {
	b, err := os.ReadFile(j.path(file))
	if err != nil {
		return Entry{}, err
	}
	var e Entry
	if err := json.Unmarshal(b, &e); err != nil {
		return Entry{}, err
	}
	return e, nil
}

// Save writes an entry unless it is the same as the stored one. It reports whether it wrote.
func (j *Journal) Save(e Entry) (changed bool, err error) {
	b, err := json.Marshal(e)
	if err != nil {
		return true, fmt.Errorf("journal pod %s: %w", e.UID, err)
	}
	if !validFileName(string(e.UID)) {
		return true, fmt.Errorf("journal: pod UID %q can't be a file name", e.UID)
	}
	j.mu.Lock()
	old := j.saved[e.UID]
	j.mu.Unlock()
	if bytes.Equal(old, b) {
		return false, nil
	}
	if err := atomicfile.Overwrite(j.path(string(e.UID)+suffix), b); err != nil {
		return true, fmt.Errorf("journal pod %s: %w", e.UID, err)
	}
	j.mu.Lock()
	j.saved[e.UID] = b
	j.mu.Unlock()
	return true, nil
}

// Remove deletes the pod's entry; a missing one is not an error.
func (j *Journal) Remove(uid types.UID) error {
	j.mu.Lock()
	delete(j.saved, uid)
	j.mu.Unlock()
	if err := os.Remove(j.path(string(uid) + suffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("journal: forget pod %s: %w", uid, err)
	}
	return nil
}

func (j *Journal) path(name string) string { return filepath.Join(j.dir, name) }

// validFileName rejects UIDs that would escape the directory. UIDs are untrusted, because they come from the API or
// from runtime labels.
func validFileName(s string) bool {
	return s != "" && s != "." && s != ".." && !strings.ContainsAny(s, "/\x00")
}
