// Package layout defines the paths of a cluster's files. These paths and the names of kernel objects, such as cgroups,
// are derived from the data directory's path, so several clusters can run on one host.
package layout

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/fspath"
)

const (
	// DefaultData is the data directory of commands without --data-dir.
	DefaultData = "/var/lib/proa"
	// RunDir holds the Run directory of every cluster that is running or was not stopped gracefully.
	RunDir = "/run/proa"
	// EphemeralSource is the mount source of the tmpfs that holds an ephemeral cluster's data directory.
	EphemeralSource = "proa"
)

// Layout has the paths of one cluster's files.
type Layout struct {
	ID   string // first 8 hex digits of the hash of Data; used in the names of kernel objects
	Data string // data directory, an absolute path
	Run  string // directory for state that a reboot discards: sockets, locks, process and mount records
}

// For returns the layout for a data directory; an empty path means DefaultData.
func For(data string) (Layout, error) {
	data = cmp.Or(data, DefaultData)
	abs, err := filepath.Abs(data)
	if err != nil {
		return Layout{}, fmt.Errorf("data directory %s: %w", data, err)
	}
	abs = resolve(abs) // every path to a directory must give the same ID
	sum := sha256.Sum256([]byte(abs))
	id := hex.EncodeToString(sum[:4])
	l := Layout{ID: id, Data: abs, Run: filepath.Join(RunDir, id)}
	if _, err := os.Stat(l.Run); err != nil && os.Geteuid() != 0 {
		l.Run = filepath.Join(l.UserRun(), id) // the cluster is rootless or not running
	}
	return l, nil
}

// UserRun returns the equivalent of RunDir for a rootless cluster.
func (l Layout) UserRun() string { return filepath.Join(l.Data, "sockets") }

// resolve follows the symbolic links in the part of path that exists.
func resolve(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	parent := filepath.Dir(path)
	if parent == path {
		return path
	}
	return filepath.Join(resolve(parent), filepath.Base(path))
}

// HoldsCluster reports whether the data directory contains at least one of cluster.json, etcd data and the CA key.
func (l Layout) HoldsCluster() bool {
	evidence := []string{l.Cluster(), filepath.Join(l.Etcd(), "member"), filepath.Join(l.PKI(), "ca.key")}
	return slices.ContainsFunc(evidence, fspath.Exists)
}

// DataDirs returns the data directory of each cluster that has a run directory under runDir, such as /run/proa.
func DataDirs(runDir string) ([]string, error) {
	links, err := filepath.Glob(filepath.Join(runDir, "*", "data"))
	if err != nil {
		return nil, err
	}
	var dirs []string
	for _, link := range links {
		dir, err := os.Readlink(link)
		if err != nil {
			return nil, fmt.Errorf("find data directory: %w", err)
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}

// Occupy creates the data directory and its marker. It must precede all writes there, and fails if other users control
// the directory, or if a name that proa needs is taken.
func (l Layout) Occupy() error {
	if l.purging() {
		return advice.Errorf("the cluster in %s is partly deleted: run %s again to finish", l.Data, advice.Run("down --purge"))
	}
	if err := l.Protect(); err != nil {
		return err
	}
	return l.mark()
}

// Make occupies the data directory, and creates the directories with mode 0700 and two symlinks: Data/run points to Run,
// and Run/data points to Data.
func (l Layout) Make() error {
	if err := l.Occupy(); err != nil {
		return err
	}
	for _, dir := range []string{l.Run, l.Logs(), l.Pods(), l.Node()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return fmt.Errorf("create directory: %w", err)
		}
	}
	// Containers in user namespaces run as unprivileged users, and must be able to traverse Run to reach their root
	// file systems.
	for _, dir := range []string{filepath.Dir(l.Run), l.Run} {
		if err := os.Chmod(dir, 0o711); err != nil {
			return fmt.Errorf("open directory: %w", err)
		}
	}
	return errors.Join(makeLink(filepath.Join(l.Data, "run"), l.Run), makeLink(filepath.Join(l.Run, "data"), l.Data))
}

// makeLink makes sure that there is a symbolic link to the target.
func makeLink(link, target string) error {
	if old, err := os.Readlink(link); err == nil && old == target {
		return nil
	}
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("replace %s: %w", link, err)
	}
	return os.Symlink(target, link)
}

// Paths below the data directory.

func (l Layout) Kubeconfig() string { return filepath.Join(l.Data, "kubeconfig") }

// KubeconfigFiles is the file that lists the user kubeconfigs that contain a context for this cluster.
func (l Layout) KubeconfigFiles() string { return filepath.Join(l.Data, "kubeconfig-files.json") }

func (l Layout) Cluster() string { return filepath.Join(l.Data, "cluster.json") }
func (l Layout) PKI() string     { return filepath.Join(l.Data, "pki") }
func (l Layout) CA() string      { return filepath.Join(l.PKI(), "ca.crt") }
func (l Layout) Etcd() string    { return filepath.Join(l.Data, "etcd") }

// ForceNewCluster is a marker file that makes the next start turn the embedded etcd into a single-member cluster. It
// exists until that has succeeded.
func (l Layout) ForceNewCluster() string { return filepath.Join(l.Data, "etcd", "force-new-cluster") }

func (l Layout) Images() string     { return filepath.Join(l.Data, "images") }
func (l Layout) Registries() string { return filepath.Join(l.Data, "registries.yaml") }
func (l Layout) Runtimes() string   { return filepath.Join(l.Data, "runtimes.yaml") }
func (l Layout) Kubelet() string    { return filepath.Join(l.Data, "kubelet.yaml") }

// CredentialProviders is the configuration of the credential providers, and CredentialProviderBinDir the directory of
// their binaries.
func (l Layout) CredentialProviders() string {
	return filepath.Join(l.Data, "credential-providers.yaml")
}
func (l Layout) CredentialProviderBinDir() string {
	return filepath.Join(l.Data, "credential-providers")
}

// Credentials is this server's record of issued user credentials. Backups exclude it, so a restore does not roll it
// back.
func (l Layout) Credentials() string { return filepath.Join(l.Data, "credentials.json") }

func (l Layout) Authentication() string  { return filepath.Join(l.Data, "authentication.yaml") }
func (l Layout) AuditPolicy() string     { return filepath.Join(l.Data, "audit-policy.yaml") }
func (l Layout) Encryption() string      { return filepath.Join(l.Data, "encryption.yaml") }
func (l Layout) S3() string              { return filepath.Join(l.Data, "s3.yaml") }
func (l Layout) Pods() string            { return filepath.Join(l.Data, "pods") }
func (l Layout) Plugins() string         { return filepath.Join(l.Data, "plugins") }
func (l Layout) PluginsRegistry() string { return filepath.Join(l.Data, "plugins_registry") }

// Addons is the directory for user-provided manifests that proa keeps applied. ImageArchives is the directory for
// user-provided images that proa imports at each start.
func (l Layout) Addons() string        { return filepath.Join(l.Data, "addons") }
func (l Layout) ImageArchives() string { return filepath.Join(l.Data, "image-archives") }

func (l Layout) Snapshots() string     { return filepath.Join(l.Data, "snapshots") }
func (l Layout) Storage() string       { return filepath.Join(l.Data, "storage") }
func (l Layout) Node() string          { return filepath.Join(l.Data, "node") }
func (l Layout) Journal() string       { return filepath.Join(l.Data, "node", "pods") }
func (l Layout) Join() string          { return filepath.Join(l.Data, "node", "join") }
func (l Layout) HostKey() string       { return filepath.Join(l.Data, "node", "host-key.json") }
func (l Layout) CNI() string           { return filepath.Join(l.Data, "node", "cni") }
func (l Layout) HostPaths() string     { return filepath.Join(l.Data, "node", "host-paths") }
func (l Layout) Logs() string          { return filepath.Join(l.Data, "log") }
func (l Layout) PodLogs() string       { return filepath.Join(l.Data, "log", "pods") }
func (l Layout) ContainerLogs() string { return filepath.Join(l.Data, "log", "containers") } // links to PodLogs
func (l Layout) ServerLog() string     { return filepath.Join(l.Data, "log", "proa.log") }
func (l Layout) AuditLog() string      { return filepath.Join(l.Data, "log", "audit.log") }
func (l Layout) KeeperLog() string     { return filepath.Join(l.Data, "log", "keeper.log") }

// Backups has what this host needs for its encrypted backups, and is in none of them. BackupIndex lists the contents of
// such files, and SnapshotKeys opens the host's snapshots.
func (l Layout) Backups() string      { return filepath.Join(l.Node(), "backups") }
func (l Layout) BackupIndex() string  { return filepath.Join(l.Backups(), "index") }
func (l Layout) SnapshotKeys() string { return filepath.Join(l.Backups(), "snapshot.keys") }

// Transient is the directory for state that lives as long as Run, but whose size depends on pods. It is on disk, because
// Run shares a small tmpfs with the whole host. It has one subdirectory per kind of state, and no mounts.
func (l Layout) Transient() string { return filepath.Join(l.Node(), "transient") }
func (l Layout) Network() string   { return filepath.Join(l.Transient(), "network") }

// PolicySubjects has the pods that NetworkPolicies selected when the node last knew them.
func (l Layout) PolicySubjects() string { return filepath.Join(l.Node(), "policy-subjects.json") }

// DNSSnapshot has the records from which DNS responds while the server is down.
func (l Layout) DNSSnapshot() string { return filepath.Join(l.Transient(), "dns", "snapshot.json") }

// Paths below Run.

func (l Layout) Lock() string         { return filepath.Join(l.Run, "proa.lock") }
func (l Layout) Control() string      { return filepath.Join(l.Run, "proa.sock") }
func (l Layout) CRI() string          { return filepath.Join(l.Run, "cri.sock") }
func (l Layout) KeeperSocket() string { return filepath.Join(l.Run, "keeper.sock") }
func (l Layout) ImagesSocket() string { return filepath.Join(l.Run, "images.sock") }

// Cgroup returns the path of the cluster's cgroup below the root of each hierarchy.
func (l Layout) Cgroup() string { return "/proa-" + l.ID }
