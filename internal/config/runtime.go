package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
)

// builtIn is the value of --container-runtime-endpoint and --cni-conf-dir that selects the built-in runtime or network.
const builtIn = "own"

// RuntimeSocket returns the first non-empty CRI endpoint, or "" for the built-in runtime. Callers pass the flag, the
// configuration file's value and the previous endpoint, in that order. Without the previous endpoint, omitting the flag
// would switch to the built-in runtime while the old pods keep running in the external one.
func RuntimeSocket(named ...string) string {
	switch socket := cmp.Or(named...); {
	case socket == builtIn:
		return ""
	case strings.HasPrefix(socket, "/"):
		return "unix://" + socket
	default:
		return socket
	}
}

// pluginDirs are the default directories of CNI plugins; the second is Debian's.
var pluginDirs = []string{"/opt/cni/bin", "/usr/lib/cni"}

// ResolveCNI returns the CNI configuration from the flags, falling back to that of the last start. Without the fallback,
// omitting the flags would put new pods on the built-in network, where they could not reach the existing pods.
func ResolveCNI(flags, before CNI, runtime string) (CNI, error) {
	c := CNI{ConfDir: cmp.Or(flags.ConfDir, before.ConfDir), PluginDirs: before.PluginDirs}
	if len(flags.PluginDirs) > 0 {
		c.PluginDirs = flags.PluginDirs
	}
	switch {
	case c.ConfDir == builtIn || c.ConfDir == "" && len(flags.PluginDirs) == 0:
		return CNI{}, nil
	case c.ConfDir == "":
		return c, fmt.Errorf("--cni-bin-dir needs --cni-conf-dir, the directory with the CNI configuration")
	case runtime != "" && flags.ConfDir == "":
		return CNI{}, nil
	case runtime != "":
		return c, fmt.Errorf("--cni-conf-dir: the container runtime at %s runs CNI plugins itself, using its own configuration", runtime)
	}
	if len(c.PluginDirs) == 0 {
		c.PluginDirs = pluginDirs
	}
	for _, dir := range append([]string{c.ConfDir}, c.PluginDirs...) {
		if !filepath.IsAbs(dir) {
			return c, fmt.Errorf("--cni-conf-dir, --cni-bin-dir: must be absolute paths, not %q", dir)
		}
	}
	return c, nil
}
