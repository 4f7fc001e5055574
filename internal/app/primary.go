package app

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// primaryCluster is the name of two files about the machine's primary cluster: the first one, which
// provides what other programs expect of a machine with a kubelet (port 10250, the static pods of
// the default path, /var/lib/kubelet, /var/log/pods). In the run directory of the primary cluster it
// shows the other clusters that there is one. In every data directory it keeps the primary cluster
// over a reboot. Both contain the primary cluster's data directory.
const primaryCluster = "primary-cluster"

// claimPrimary makes this cluster the primary one of its machine, unless there is another, whose
// data directory it returns. A cluster stays the primary one until it is removed. usual is the data
// directory of the cluster that most machines have; its claim counts also while it is down. After an
// error the cluster may be the primary one besides another.
func claimPrimary(l layout.Layout, usual string) (other string, err error) {
	unlock, err := lockDirectory(filepath.Dir(l.Run))
	if err != nil {
		return "", err
	}
	defer unlock()
	remembered := filepath.Join(l.Node(), primaryCluster)
	claims, err := filepath.Glob(filepath.Join(filepath.Dir(l.Run), "*", primaryCluster))
	if err != nil {
		return "", err
	}
	for _, file := range append(claims, remembered, filepath.Join(layout.Layout{Data: usual}.Node(), primaryCluster)) {
		other, err := readPrimary(file)
		if err != nil {
			return "", err
		}
		if other != "" && other != l.Data {
			return other, writePrimary(remembered, other)
		}
	}
	return "", errors.Join(writePrimary(remembered, l.Data), writePrimary(filepath.Join(l.Run, primaryCluster), l.Data))
}

// readPrimary returns the data directory in the file, or "" if there is no cluster in it any more.
func readPrimary(file string) (string, error) {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("primary cluster of the machine: %w", err)
	}
	dir := strings.TrimSpace(string(data))
	if _, err := os.Stat(layout.Layout{Data: dir}.Cluster()); err != nil {
		return "", nil
	}
	return dir, nil
}

func writePrimary(file, dir string) error {
	return atomicfile.Overwrite(file, []byte(dir+"\n"))
}

// lockDirectory waits until no other process has locked the directory.
func lockDirectory(dir string) (unlock func(), err error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return func() { f.Close() }, nil
}
