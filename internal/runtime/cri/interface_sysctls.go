package cri

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

var interfaceSysctl = regexp.MustCompile(`^net/ipv[46]/(?:conf|neigh)/(\w[\w.-]*)/\w+$`)

// splitSysctls separates the sysctls of the interfaces that exist only once the network is attached. It returns those
// by their paths below /proc/sys, and all others, which the keeper validates and sets, by their names.
func splitSysctls(all map[string]string) (others, ofInterfaces map[string]string) {
	others, ofInterfaces = map[string]string{}, map[string]string{}
	for name, value := range all {
		path := name
		if strings.HasPrefix(name, "net.") { // in this form, a slash is a dot in the interface's name
			path = strings.NewReplacer(".", "/", "/", ".").Replace(name)
		}
		if m := interfaceSysctl.FindStringSubmatch(path); m != nil && !slices.Contains([]string{"all", "default", "lo"}, m[1]) {
			ofInterfaces[path] = value
		} else {
			others[name] = value
		}
	}
	return others, ofInterfaces
}

// setInterfaceSysctls writes sysctls in a sandbox's network namespace. It fails if the sandbox has none.
func setInterfaceSysctls(netNS string, values map[string]string) error {
	for path, value := range values {
		if netNS == "" {
			return fmt.Errorf("sysctl %q is not in a separate kernel namespace", path)
		}
		if err := inNetNS(netNS, func() error { return os.WriteFile("/proc/sys/"+path, []byte(value), 0) }); err != nil {
			return fmt.Errorf("set sysctl: %w", err)
		}
	}
	return nil
}
