package cri

import (
	"crypto/cipher"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// sandboxRecord is the sandbox state that this package persists; the keeper (container supervisor) stores the rest.
// Later versions must be able to read it.
type sandboxRecord struct {
	ID      string
	Config  *runtimeapi.PodSandboxConfig
	Handler string
	Created time.Time
	// Complete is false until RunPodSandbox returns. After a restart, an incomplete sandbox is removed.
	Complete bool
	IPs      []netip.Addr
	// SELinuxLabel is the process label, including the pod's MCS level. It is empty without SELinux.
	SELinuxLabel string `json:",omitempty"`
	// Detached is set once the network has been torn down. A detached sandbox never becomes ready again.
	Detached bool
}

// containerRecord is the container state that this package persists; the keeper (container supervisor) stores the rest.
// Later versions must be able to read it.
type containerRecord struct {
	ID, SandboxID string
	Config        *runtimeapi.ContainerConfig
	ImageID       string
	ImageRef      string
	ImageName     string // the image in the status
	StopSignal    string // the image's stop signal
	LogPath       string
	Cgroup        string
	Created       time.Time
	// Process is the container's init process. Like Config, it lacks the command line and environment; see invocation.
	Process        *specs.Process
	InvocationSize int // bytes
	// Volumes are the keys of the snapshots for image volumes.
	Volumes []string
}

// store keeps each record in a file.
type store struct {
	dir, run string // Config.StateDir and Config.RunDir
	cipher   cipher.AEAD
}

func (s store) sandboxes() string   { return filepath.Join(s.dir, "sandboxes") }
func (s store) containers() string  { return filepath.Join(s.dir, "containers") }
func (s store) invocations() string { return filepath.Join(s.dir, "invocations") }

// etc returns the directory of the files that a pod's containers have mounted below /etc.
func (s store) etc(sandboxID string) string { return filepath.Join(s.dir, "etc", sandboxID) }

func (s store) checkpoints() string { return filepath.Join(s.dir, "checkpoints") }

// makeCheckpointDir returns a new directory for a checkpoint in progress.
func (s store) makeCheckpointDir() (string, error) {
	if err := os.MkdirAll(s.checkpoints(), 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(s.checkpoints(), "")
}

func (s *store) init() (err error) {
	// A killed process leaves its checkpoints in progress. This fails while CRIU still writes one, and the next start repeats it.
	_ = os.RemoveAll(s.checkpoints())

	for _, dir := range []string{s.run, s.sandboxes(), s.containers(), s.invocations(), filepath.Join(s.dir, "etc")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	s.cipher, err = openCipher(filepath.Join(s.run, "key"))
	return err
}

func save(dir, id string, record any) error {
	data, err := json.Marshal(record)
	if err != nil {
		return fmt.Errorf("encode record of %s: %w", id, err)
	}
	// Skip fsync, which would slow down every pod start. Only a power failure can corrupt the record, and then the
	// container is gone and the record is no longer needed.
	return atomicfile.Overwrite(filepath.Join(dir, id+".json"), data)
}

func (s store) saveSandbox(r *sandboxRecord) error     { return save(s.sandboxes(), r.ID, r) }
func (s store) saveContainer(r *containerRecord) error { return save(s.containers(), r.ID, r) }

func (s store) removeSandbox(id string) error {
	// RemoveAll is safe here, because the directory never contains mounts.
	if err := os.RemoveAll(s.etc(id)); err != nil {
		return err
	}
	return fspath.RemoveIfExists(filepath.Join(s.sandboxes(), id+".json"))
}

func (s store) removeContainer(id string) error {
	if err := fspath.RemoveIfExists(s.invocationFile(id)); err != nil {
		return err
	}
	return fspath.RemoveIfExists(filepath.Join(s.containers(), id+".json"))
}

// load reads all records in a directory, by ID. A corrupt one is returned as a zero record, so that its sandbox or
// container is removed.
func load[R any](dir string) (map[string]*R, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	out := map[string]*R{}
	for _, e := range entries {
		id, ok := strings.CutSuffix(e.Name(), ".json")
		if !ok || strings.HasPrefix(id, ".") {
			_ = os.Remove(filepath.Join(dir, e.Name())) // left by a write that a crash has interrupted
			continue
		}
		data, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		r := new(R)
		if err := json.Unmarshal(data, r); err != nil {
			r = new(R)
		}
		out[id] = r
	}
	return out, nil
}
