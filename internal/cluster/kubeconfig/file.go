package kubeconfig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/trust"
)

// lockTimeout bounds the wait for another process that is editing the file.
const lockTimeout = 10 * time.Second

// Owner is the owner of newly created files and directories.
type Owner struct{ UID, GID int }

// Check returns an error if the kubeconfig at path cannot be read or parsed. A missing file is not an error.
func Check(path string) error {
	text, err := read(path)
	if err == nil {
		_, err = parse(text)
	}
	if err != nil {
		return fmt.Errorf("kubeconfig %s: %w", path, err)
	}
	return nil
}

// Add adds the cluster to the file at path, under the first of names that is unused, and makes its context current. It
// returns the context's name. An existing file keeps its owner, and its mode unless everyone could read it.
func Add(ctx context.Context, path string, access Access, names []string, owner Owner) (name string, err error) {
	if err := trust.CheckTarget(path); err != nil {
		return "", fmt.Errorf("kubeconfig: %w", err)
	}
	if err := makeDir(filepath.Dir(path), owner); err != nil {
		return "", fmt.Errorf("kubeconfig: %w", err)
	}
	err = edit(ctx, path, owner, func(text []byte) (out []byte, err error) {
		out, name, err = merge(text, access, names)
		return out, err
	})
	return name, err
}

// Renew replaces the certificate in the file at path, if the cluster is in it. It does not change the current context.
func Renew(ctx context.Context, path string, access Access) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return edit(ctx, path, Owner{}, func(text []byte) ([]byte, error) { return renew(text, access) })
}

// Remove removes the cluster with the given data directory from the file at path. It returns the name of its context,
// or "" if there was none.
func Remove(ctx context.Context, path, dataDir string) (name string, err error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	err = edit(ctx, path, Owner{}, func(text []byte) (out []byte, err error) {
		out, name, err = remove(text, dataDir)
		return out, err
	})
	return name, err
}

// edit applies change to the file while holding its lock.
func edit(ctx context.Context, path string, owner Owner, change func([]byte) ([]byte, error)) error {
	if err := trust.CheckTarget(path); err != nil {
		return fmt.Errorf("kubeconfig: %w", err)
	}
	unlock, err := lock(ctx, path)
	if err != nil {
		return fmt.Errorf("kubeconfig: %w", err)
	}
	defer unlock()
	text, err := read(path)
	if err != nil {
		return fmt.Errorf("kubeconfig: %w", err)
	}
	changed, err := change(text)
	if err != nil {
		return fmt.Errorf("kubeconfig %s was not changed: %w", path, err)
	}
	if string(changed) == string(text) {
		return nil
	}
	return atomicfile.Replace(path, changed, 0o600, owner.UID, owner.GID)
}

func read(path string) ([]byte, error) {
	text, err := trust.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// lock creates path.lock, the lock file that kubectl and other tools use for a kubeconfig.
func lock(ctx context.Context, path string) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	name := path + ".lock"
	for {
		f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL, 0)
		if err == nil {
			f.Close()
			return func() { _ = os.Remove(name) }, nil
		}
		if !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("another process is modifying %s; if not, remove %s", path, name)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// makeDir creates dir and any missing parents, all owned by owner.
func makeDir(dir string, owner Owner) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeDir(filepath.Dir(dir), owner); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); errors.Is(err, fs.ErrExist) {
		return trust.Check(dir)
	} else if err != nil {
		return err
	}
	if owner == (Owner{os.Geteuid(), os.Getegid()}) { // always so on Windows, which has no chown
		return nil
	}
	return os.Lchown(dir, owner.UID, owner.GID)
}

// Context searches the kubeconfig at path for the context of the cluster in dataDir. It returns the context's name, or
// "" if there is none, and whether it is the current context.
func Context(path, dataDir string) (name string, current bool) {
	text, err := read(path)
	if err != nil {
		return "", false
	}
	d, err := parse(text)
	if err != nil {
		return "", false
	}
	cluster := d.clusterOf(Access{DataDir: dataDir})
	if cluster == "" {
		return "", false
	}
	name, _ = d.contextOf(cluster)
	return name, name != "" && name == value(field(d.root, "current-context"))
}

// Certificate returns the client certificate that the kubeconfig at path has for the cluster in dataDir, in PEM, or nil.
func Certificate(path, dataDir string) []byte {
	text, err := read(path)
	if err != nil {
		return nil
	}
	d, err := parse(text)
	if err != nil {
		return nil
	}
	cluster := d.clusterOf(Access{DataDir: dataDir})
	_, user := d.contextOf(cluster)
	config, err := clientcmd.Load(text)
	if err != nil || cluster == "" || config.AuthInfos[user] == nil {
		return nil
	}
	return config.AuthInfos[user].ClientCertificateData
}
