package host

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/sys/filelock"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// Open loads or creates the cluster in a data directory, and adds it to the host's list of clusters.
func Open(c config.Config) (_ config.Cluster, err error) {
	if c.HostRanges, err = foreignRanges(); err != nil {
		return config.Cluster{}, err
	}
	return openCluster(clustersDir, c)
}

// Forget removes a cluster from the host's list of clusters.
func Forget(l layout.Layout) error { return forgetCluster(clustersDir, l) }

// Collides reports whether Open would reject a new cluster because of its ID.
func Collides(l layout.Layout) bool { return checkLinkPrefix(clustersDir, l) != nil }

// clustersDir has a symbolic link to the data directory of every cluster on the host, named by the
// cluster's ID. The list keeps a new cluster from choosing the address ranges of a stopped cluster.
const clustersDir = "/var/lib/proa-clusters"

// openCluster loads or creates the cluster of a data directory and adds it to the host's list of clusters. It locks the
// list, so that two new clusters don't choose the same addresses.
func openCluster(list string, c config.Config) (config.Cluster, error) {
	if c.APIOnly || c.IsLocalNode() { // these roles claim no address ranges on the host
		return config.LoadCluster(c, nil)
	}
	unlock, err := lockList(list)
	if err != nil {
		slog.Warn("New clusters may reuse this cluster's address ranges while it is stopped", "err", err)
		return config.LoadCluster(c, nil)
	}
	defer unlock()
	taken := listedRanges(list)
	if err := errors.Join(checkLinkPrefix(list, c.Layout), checkRequestedRanges(list, c)); err != nil {
		return config.Cluster{}, err
	}
	loaded, err := config.LoadCluster(c, taken)
	if err != nil {
		return config.Cluster{}, err
	}
	return loaded, addToList(list, c.Layout)
}

func addToList(list string, l layout.Layout) error {
	if err := os.Symlink(l.Data, filepath.Join(list, l.ID)); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("add the cluster to the host's cluster list: %w", err)
	}
	return nil
}

// lockList locks the directory that lists the host's clusters, creating it if needed.
func lockList(dir string) (unlock func(), err error) {
	for {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
		// forgetCluster deletes an empty list, possibly while this process waits for the lock.
		f, err := os.Open(dir)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		if err := filelock.Lock(f); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		locked, _ := f.Stat()
		if current, _ := os.Stat(dir); os.SameFile(locked, current) {
			return func() { f.Close() }, nil
		}
		f.Close()
	}
}

// listedRanges returns the address ranges of the clusters in the list.
func listedRanges(list string) (all []cidrs.Ranges) {
	for _, c := range listedClusters(list) {
		all = append(all, c.Ranges)
	}
	return all
}

// listedClusters returns the clusters in the list, by their links' targets. Links to directories that are gone are removed.
func listedClusters(list string) map[string]config.Cluster {
	all := map[string]config.Cluster{}
	links, _ := filepath.Glob(filepath.Join(list, "*")) // the pattern is valid
	for _, link := range links {
		dir, _ := os.Readlink(link) // it only names the cluster
		c, err := config.ReadCluster(layout.Layout{Data: link}.Cluster())
		reservation := reservationFile(layout.Layout{Data: link})
		if errors.Is(err, fs.ErrNotExist) || c.SharesRanges() && fspath.Exists(reservation) {
			c, err = config.ReadCluster(reservation)
		}
		if errors.Is(err, fs.ErrNotExist) {
			_ = os.Remove(link)
			continue
		}
		all[dir] = c // empty if cluster.json is unreadable
	}
	return all
}

// forgetCluster removes a cluster from the host's list, and deletes the list once it is empty.
func forgetCluster(list string, l layout.Layout) error {
	if err := os.Remove(filepath.Join(list, l.ID)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if unlock, err := lockList(list); err == nil {
		_ = os.Remove(list) // fails while other clusters are listed
		unlock()
	}
	return nil
}

// Listed returns the data directories in the host's list of clusters. Only root can read the list.
func Listed() []string { return listed(clustersDir) }

func listed(list string) (dirs []string) {
	links, _ := filepath.Glob(filepath.Join(list, "*")) // the pattern is valid
	for _, link := range links {
		if dir, err := os.Readlink(link); err == nil {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// checkLinkPrefix rejects a new cluster whose veth names would have the same prefix as those of a listed cluster.
// Firewall rules select veths by that prefix, which holds only part of the cluster ID.
func checkLinkPrefix(list string, l layout.Layout) error {
	if _, err := os.Stat(l.Cluster()); err == nil {
		return nil
	}
	links, _ := filepath.Glob(filepath.Join(list, "*")) // the pattern is valid
	for _, link := range links {
		if id := filepath.Base(link); id != l.ID && nft.PodLinkPrefix(id) == nft.PodLinkPrefix(l.ID) {
			dir, _ := os.Readlink(link)
			return fmt.Errorf("this cluster's network interface names would collide with those of the cluster in %s: choose another name or data directory", dir)
		}
	}
	return nil
}
