package driver

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/cluster/handle/link"
)

// disposable lists the trees of a container's own filesystem that proa or the daemon create again.
var disposable = []string{
	"/dev", "/proc", "/sys", "/run", "/var/log", "/root/.kube", "/root/.cache", "/root/.config", "/etc/proa", link.ScratchPrefix + "*",
	"/etc/mtab", "/etc/hosts", "/etc/hostname", "/etc/resolv.conf", "/var/lib/proa*", "/var/lib/kubelet", clientRoots,
	"/etc/machine-id", "/etc/cni/net.d/*-proa.conflist", "/opt/cni/bin/proa-cni*",
}

// removeForReplacement removes the stopped container, unless that would lose what pods have written to hostPath volumes.
func (c *cluster) removeForReplacement(ctx context.Context) error {
	changes, err := c.Daemon.Run(ctx, "container", "diff", c.Container)
	if err != nil {
		return err
	}
	if lost := usersFiles(changes, c.Mounts); len(lost) > 0 {
		return fmt.Errorf("another image or other mounts need a new container, which would lose the hostPath data in the old one, such as %.100q. "+
			"`%[2]s diff %[3]s` lists it. Save what you need with `%[2]s cp`, run `%[2]s rm %[3]s`, and repeat this command; objects, images and local-path volumes are kept",
			lost[:min(len(lost), 3)], c.Daemon, c.containerName())
	}
	c.Progress.Infof("Replacing the container, because its image or mounts have changed; the cluster is kept")
	if _, err = c.Daemon.Run(ctx, "rm", c.Container); err == nil {
		c.Container = ""
	}
	return err
}

// usersFiles returns the files and empty directories that the output of `docker diff` lists as added, other than
// disposable ones and mount points.
func usersFiles(changes string, mounts []string) (files []string) {
	ignored := map[string]bool{"/etc/cni/net.d": true, "/opt/cni/bin": true} // proa creates them, and pods may add files
	for _, local := range mounts {
		ignored[mountedAt(local)] = true
	}
	for line := range strings.Lines(changes) {
		if file, added := strings.CutPrefix(strings.TrimRight(line, "\r\n"), "A "); added && path.IsAbs(file) {
			files, ignored[path.Dir(file)] = append(files, file), true
		}
	}
	slices.Sort(files)
	return slices.DeleteFunc(files, func(file string) bool { return ignored[file] || isDisposable(file) })
}

func isDisposable(file string) bool {
	matches := func(pattern string) bool {
		ok, _ := path.Match(pattern, file) // the patterns are valid
		return ok
	}
	return file != "/" && (slices.ContainsFunc(disposable, matches) || isDisposable(path.Dir(file)))
}
