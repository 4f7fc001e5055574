package app

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/cli"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/podnet"
)

// clustersDir has a symbolic link to the data folder of every cluster on the machine, named by the
// cluster's ID. A new cluster does not choose the addresses of one that is stopped.
const clustersDir = "/var/lib/proa-clusters"

// openCluster loads or makes the cluster of a data folder and adds it to the machine's list. Other
// processes wait meanwhile, so that two new clusters don't choose the same addresses.
func openCluster(list string, c cli.ServerConfig) (cluster, error) {
	if c.APIOnly { // it has no network
		return loadCluster(c, nil)
	}
	unlock, err := lockList(list)
	if err != nil {
		slog.Warn("New clusters may choose the addresses of this one while it is stopped", "err", err)
		return loadCluster(c, nil)
	}
	defer unlock()
	loaded, err := loadCluster(c, listedRanges(list))
	if err != nil {
		return cluster{}, err
	}
	link := filepath.Join(list, c.Layout.ID)
	if err := os.Symlink(c.Layout.Data, link); err != nil && !errors.Is(err, fs.ErrExist) {
		return cluster{}, fmt.Errorf("add the cluster to the machine's list: %w", err)
	}
	return loaded, nil
}

// lockList makes the folder, and waits until no other process has locked it.
func lockList(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return lockDirectory(dir)
}

// listedRanges returns the address ranges of the clusters in the list. Links to folders that are
// gone are removed.
func listedRanges(list string) (all []podnet.Ranges) {
	links, _ := filepath.Glob(filepath.Join(list, "*")) // the pattern is good
	for _, link := range links {
		c, err := readCluster(layout.Layout{Data: link}.Cluster())
		if errors.Is(err, fs.ErrNotExist) {
			_ = os.Remove(link)
			continue
		}
		all = append(all, c.Ranges) // none if the file can't be read
	}
	return all
}

// forgetCluster removes a cluster from the machine's list, and the list with the last one.
func forgetCluster(list string, l layout.Layout) error {
	if err := os.Remove(filepath.Join(list, l.ID)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_ = os.Remove(list) // fails while there are others
	return nil
}
