// Package sysctl decides which sysctls a pod may set: those that are namespaced and safe, and those that the node's
// settings allow (allowedUnsafeSysctls). It is pure.
package sysctl

import (
	"fmt"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Reason is the status reason of a rejected pod, as in upstream.
const Reason = "SysctlForbidden"

// safeSysctls are allowed on every node: upstream's list, for kernels from 5.10 on.
var safeSysctls = []string{
	"kernel.shm_rmid_forced", "net.ipv4.ip_local_port_range", "net.ipv4.tcp_syncookies", "net.ipv4.ping_group_range",
	"net.ipv4.ip_unprivileged_port_start", "net.ipv4.ip_local_reserved_ports", "net.ipv4.tcp_keepalive_time", "net.ipv4.tcp_fin_timeout",
	"net.ipv4.tcp_keepalive_intvl", "net.ipv4.tcp_keepalive_probes", "net.ipv4.tcp_rmem", "net.ipv4.tcp_wmem",
	"net.ipv4.tcp_slow_start_after_idle", "net.ipv4.tcp_notsent_lowat",
}

// namespaces lists the prefixes of namespaced sysctls with the namespace of each (sysctl(7),
// namespaces(7)).
var namespaces = []struct{ prefix, name string }{
	{"kernel.shm", "IPC"}, {"kernel.msg", "IPC"}, {"kernel.sem", "IPC"}, {"fs.mqueue.", "IPC"}, {"net.", "Net"}, {"user.", "User"},
	{"kernel.domainname", "UTS"},
}

func namespace(name string) string {
	for _, n := range namespaces {
		if strings.HasPrefix(name, n.prefix) {
			return n.name
		}
	}
	return ""
}

// Allowed are the sysctls that pods may set: names, or prefixes that end in *.
type Allowed []string

// New returns the safe sysctls and those that the node's settings allow.
func New(unsafe []string) (Allowed, field.ErrorList) {
	var errs field.ErrorList
	out := append(Allowed(nil), safeSysctls...)
	for i, pattern := range unsafe {
		name := Normalize(strings.TrimSuffix(pattern, "*"))
		if namespace(name) == "" {
			errs = append(errs, field.Invalid(field.NewPath("allowedUnsafeSysctls").Index(i), pattern,
				"is not a known namespaced sysctl; supported sysctls are kernel.shm*, kernel.msg*, kernel.sem, kernel.domainname, fs.mqueue.*, net.* and user.*"))
			continue
		}
		if strings.HasSuffix(pattern, "*") {
			name += "*"
		}
		out = append(out, name)
	}
	return out, errs
}

// RejectionReason returns why the pod may not set one of its sysctls, or "" if it may set them all.
func (a Allowed) RejectionReason(pod *v1.Pod) string {
	if pod.Spec.SecurityContext == nil {
		return ""
	}
	hosts := map[string]bool{
		"Net": pod.Spec.HostNetwork, "IPC": pod.Spec.HostIPC, "User": pod.Spec.HostUsers == nil || *pod.Spec.HostUsers,
	}
	for _, s := range pod.Spec.SecurityContext.Sysctls {
		name := Normalize(s.Name)
		if !a.allows(name) {
			return fmt.Sprintf("forbidden sysctl: %q not allowlisted", name)
		}
		if ns := namespace(name); hosts[ns] {
			return fmt.Sprintf("forbidden sysctl: %q not allowed with host %s enabled", name, ns)
		}
	}
	return ""
}

func (a Allowed) allows(name string) bool {
	for _, pattern := range a {
		if prefix, open := strings.CutSuffix(pattern, "*"); name == pattern || open && strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// Normalize converts a slash-separated sysctl name to the dotted form. Dots in such a name are part of an interface
// name and become slashes: "net/ipv4/conf/eth0.100/x" turns into "net.ipv4.conf.eth0/100.x".
func Normalize(name string) string {
	first := strings.IndexAny(name, "./")
	if first < 0 || name[first] == '.' {
		return name
	}
	return strings.Map(func(r rune) rune {
		switch r {
		case '.':
			return '/'
		case '/':
			return '.'
		}
		return r
	}, name)
}
