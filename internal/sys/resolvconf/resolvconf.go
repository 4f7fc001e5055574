// Package resolvconf finds the resolv.conf that lists the host's upstream DNS servers.
package resolvconf

import (
	"os"
	"slices"
	"strings"
)

// The stub resolver address of systemd-resolved(8), and the file that lists its upstream servers.
const (
	resolvedAddress = "127.0.0.53"
	resolvedServers = "/run/systemd/resolve/resolv.conf"
)

// Find returns path, unless that file lists only the systemd-resolved stub, which pods cannot reach. In that case it
// returns systemd-resolved's list of upstream servers.
func Find(path string) string { return find(path, resolvedServers) }

// Watched returns the resolv.conf to watch for changes. This is normally path. If path lists only the systemd-resolved
// stub, Watched returns systemd-resolved's upstream resolv.conf instead. Unlike Find, it does so even if that file has
// no servers yet, as on an offline host.
func Watched(path string) string {
	if _, err := os.Stat(resolvedServers); err == nil && slices.Equal(servers(path), []string{resolvedAddress}) {
		return resolvedServers
	}
	return path
}

func find(path, behind string) string {
	if slices.Equal(servers(path), []string{resolvedAddress}) && len(servers(behind)) > 0 {
		return behind
	}
	return path
}

// servers returns the name servers in a file in the format of resolv.conf(5); none if it can't be read.
func servers(path string) (all []string) {
	data, _ := os.ReadFile(path)
	for line := range strings.Lines(string(data)) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == "nameserver" {
			all = append(all, f[1])
		}
	}
	return all
}
