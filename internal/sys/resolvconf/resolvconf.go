// Package resolvconf finds the file that names the machine's DNS servers.
package resolvconf

import (
	"os"
	"slices"
	"strings"
)

// Where systemd-resolved(8) is asked by programs of the machine, and where it lists the servers
// that it asks itself.
const (
	resolvedAddress = "127.0.0.53"
	resolvedServers = "/run/systemd/resolve/resolv.conf"
)

// Find returns path, or systemd-resolved's list of servers if the file at path names only
// systemd-resolved: its address can't be reached from the network of a pod.
func Find(path string) string { return find(path, resolvedServers) }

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
