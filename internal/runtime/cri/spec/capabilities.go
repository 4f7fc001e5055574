package spec

import (
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/pkg/cap"
	"github.com/opencontainers/runtime-spec/specs-go"
)

// defaultCapabilities are the capabilities of unprivileged containers, the same as with containerd and Docker.
var defaultCapabilities = []string{
	"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FSETID", "CAP_FOWNER", "CAP_MKNOD", "CAP_NET_RAW", "CAP_SETGID",
	"CAP_SETUID", "CAP_SETFCAP", "CAP_SETPCAP", "CAP_NET_BIND_SERVICE", "CAP_SYS_CHROOT", "CAP_KILL", "CAP_AUDIT_WRITE",
}

// setCapabilities sets the capabilities of the process. The inheritable set stays empty (CVE-2022-24769): otherwise a
// binary with inheritable file capabilities would gain privileges that its user does not have. As with containerd,
// the CRI's ambient capabilities are ignored.
func setCapabilities(in *Input, s *specs.Spec) error {
	granted, err := capabilities(in)
	if err != nil {
		return err
	}
	s.Process.Capabilities = &specs.LinuxCapabilities{
		Bounding: granted, Effective: slices.Clone(granted), Permitted: slices.Clone(granted),
	}
	return nil
}

func capabilities(in *Input) ([]string, error) {
	if in.privileged() {
		return slices.Clone(in.Host.Capabilities), nil
	}
	c := in.security().GetCapabilities()
	// Capabilities that the host does not have are left out of the defaults and of ALL.
	set := intersect(defaultCapabilities, in.Host.Capabilities)
	if all(c.GetAddCapabilities()) {
		set = slices.Clone(in.Host.Capabilities)
	}
	if all(c.GetDropCapabilities()) {
		set = nil
	}
	for _, n := range c.GetAddCapabilities() {
		// Like containerd, ignore unknown capability names and names written with the CAP_ prefix.
		name := "CAP_" + strings.ToUpper(n)
		if !slices.Contains(cap.Known(), name) {
			continue
		}
		if !slices.Contains(in.Host.Capabilities, name) {
			return nil, invalid("capability %s can't be added: the node itself does not have it", name)
		}
		if !slices.Contains(set, name) {
			set = append(set, name)
		}
	}
	for _, n := range c.GetDropCapabilities() {
		// Unlike containerd, accept the CAP_ prefix here. Ignoring the name would keep a capability that the pod meant
		// to drop.
		name := "CAP_" + strings.TrimPrefix(strings.ToUpper(n), "CAP_")
		set = slices.DeleteFunc(set, func(have string) bool { return have == name })
	}
	return set, nil
}

func all(names []string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, "ALL") })
}

func intersect(a, b []string) []string {
	var out []string
	for _, v := range a {
		if slices.Contains(b, v) {
			out = append(out, v)
		}
	}
	return out
}
