package layout

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// Marker is the file that marks a data directory as used by proa. It lists the directory's pre-existing files.
func (l Layout) Marker() string { return filepath.Join(l.Data, markerName) }

const (
	markerName   = ".proa"
	markerHeader = "# This is a data directory of proa. `proa down --purge` deletes all of it except the names below.\n"
	markerPurge  = "# A purge has begun.\n"
)

// Used reports whether proa has used the data directory. It does not rely on etcd/member or pki/ca.key, because kubeadm
// creates those paths too.
func (l Layout) Used() bool { return fspath.Exists(l.Marker()) || l.usedWithoutMarker() }

// usedWithoutMarker reports whether a release that predates the marker file used the directory, judging by the run
// symlink or cluster.json.
func (l Layout) usedWithoutMarker() bool {
	if target, err := os.Readlink(filepath.Join(l.Data, "run")); err == nil {
		if parent := filepath.Dir(target); parent == RunDir || filepath.Base(parent) == filepath.Base(l.UserRun()) {
			return true
		}
	}
	var settings struct {
		Node   string
		Ranges json.RawMessage
	}
	data, err := os.ReadFile(l.Cluster())
	return err == nil && json.Unmarshal(data, &settings) == nil && settings.Node != "" && settings.Ranges != nil
}

// mark creates the marker file if it does not exist.
func (l Layout) mark() error {
	if fspath.Exists(l.Marker()) {
		return nil
	}
	foreign, err := l.ForeignFiles()
	if err != nil {
		return err
	}
	// Reject pre-existing pods and plugins directories. The node would unmount and delete their contents, even if they
	// belong to a kubelet.
	for _, dir := range []string{l.Pods(), l.Plugins()} {
		if slices.Contains(foreign, filepath.Base(dir)) {
			return fmt.Errorf("%s belongs to other software: choose an empty directory with --data-dir", dir)
		}
	}
	text := markerHeader
	for _, name := range foreign {
		text += strconv.Quote(name) + "\n"
	}
	// Ignore a write error for an existing cluster, which must be able to start on a full disk.
	if err := atomicfile.Write(l.Marker(), []byte(text), 0o600); err != nil && !l.usedWithoutMarker() {
		return fmt.Errorf("mark the data directory: %w", err)
	}
	return nil
}

// BeginPurge records in the marker that the cluster's files are being deleted. Make fails from then on, so that no
// cluster starts from what an interrupted purge left. It does nothing in a directory that proa never used.
func (l Layout) BeginPurge() error {
	if !l.Used() || l.purging() {
		return nil
	}
	if err := l.mark(); err != nil {
		return err
	}
	// Appending usually needs no new block, so it works on a full disk.
	f, err := os.OpenFile(l.Marker(), os.O_WRONLY|os.O_APPEND|os.O_SYNC|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(markerPurge)
	return errors.Join(err, f.Close())
}

func (l Layout) purging() bool {
	text, err := os.ReadFile(l.Marker())
	return err == nil && strings.HasSuffix(string(text), markerPurge)
}

// inputs are the files that users put into a data directory for proa to read.
var inputs = []string{
	"registries.yaml", "runtimes.yaml", "kubelet.yaml", "credential-providers.yaml", "audit-policy.yaml", "encryption.yaml", "authentication.yaml", "proxy.yaml",
	"addons", "image-archives", "credential-providers", "seccomp", "credentials.json",
}

// ForeignFiles returns the entries that were in the data directory before proa first used it. They must never be
// deleted. The result excludes proa's configuration files, an image store and empty directories.
func (l Layout) ForeignFiles() (names []string, err error) {
	if text, err := os.ReadFile(l.Marker()); !errors.Is(err, fs.ErrNotExist) {
		for line := range strings.Lines(string(text)) {
			if name, err := strconv.Unquote(strings.TrimSpace(line)); err == nil {
				names = append(names, name)
			}
		}
		return names, err
	}
	if l.usedWithoutMarker() {
		return nil, nil
	}
	return l.names(func(name string) bool {
		path := filepath.Join(l.Data, name)
		entries, err := os.ReadDir(path)
		empty := err == nil && (len(entries) == 0 || len(entries) == 1 && entries[0].Name() == "lost+found")
		return !empty && !slices.Contains(inputs, name) && name != "lost+found" && path != l.UserRun() && (path != l.Images() || !l.HasImageStore())
	})
}

// HasImageStore reports whether the Images directory holds an image store. `proa image` can create the store before the
// cluster exists.
func (l Layout) HasImageStore() bool {
	return fspath.Exists(filepath.Join(l.Images(), "meta.db")) && fspath.Exists(filepath.Join(l.Images(), "content"))
}

// allowedInNew lists the entries that may exist in a data directory before a cluster is created there, such as imported
// images, leftovers of a failed start, and lost+found. Configuration files (*.yaml) are allowed too.
var allowedInNew = []string{markerName, "images", "seccomp", "bin", "log", "pods", "node", "run", "lost+found", "snapshots", "replaced", "restore.unfinished", "restore.ready", "addons", "image-archives", "credential-providers", "sockets", "config.json", "credentials.json"}

// UnknownFiles returns the unrecognized entries of a data directory that holds no cluster. If there are any, a cluster
// must not be created in the directory.
func (l Layout) UnknownFiles() ([]string, error) {
	used := l.Used()
	// Report no unknown files on a permission error. That is safe, because the caller cannot modify the directory either.
	if _, err := os.ReadFile(l.Cluster()); used && l.HoldsCluster() || l.purging() || errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	return l.names(func(name string) bool {
		restored := used && name == filepath.Base(l.Storage()) // volumes can be restored before the node joins a cluster
		return filepath.Ext(name) != ".yaml" && !slices.Contains(allowedInNew, name) && !restored
	})
}

// names returns the matching names in the data directory, which need not exist.
func (l Layout) names(match func(name string) bool) (names []string, err error) {
	found, err := os.ReadDir(l.Data)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	for _, e := range found {
		if match(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}
