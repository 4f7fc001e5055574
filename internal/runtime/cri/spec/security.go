package spec

import (
	"strings"

	"github.com/containerd/containerd/v2/contrib/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// DefaultMaskedPaths and DefaultReadonlyPaths apply only if the container has no security context. A security context
// with empty lists does not get these defaults, because empty lists are how a CRI client requests an unmasked /proc.
var (
	DefaultMaskedPaths = []string{
		"/proc/asound", "/proc/acpi", "/proc/interrupts", "/proc/kcore", "/proc/keys", "/proc/latency_stats", "/proc/timer_list",
		"/proc/timer_stats", "/proc/sched_debug", "/proc/scsi", "/sys/firmware", "/sys/devices/virtual/powercap",
	}
	DefaultReadonlyPaths = []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"}
)

func setSecurity(in *Input, s *specs.Spec) error {
	sc := in.security()
	switch {
	case sc == nil:
		s.Linux.MaskedPaths, s.Linux.ReadonlyPaths = DefaultMaskedPaths, DefaultReadonlyPaths
	case !sc.Privileged:
		s.Linux.MaskedPaths, s.Linux.ReadonlyPaths = sc.MaskedPaths, sc.ReadonlyPaths
	}
	if err := setSeccomp(in, s); err != nil {
		return err
	}
	if err := setAppArmor(in, s); err != nil {
		return err
	}
	setSELinux(in, s)
	return nil
}

func setSeccomp(in *Input, s *specs.Spec) error {
	profile := SeccompProfile(in.Config)
	if profile.ProfileType == runtimeapi.SecurityProfile_Unconfined || in.privileged() {
		return nil
	}
	if !in.Host.Seccomp {
		return invalid("seccomp is not supported by this kernel")
	}
	if profile.ProfileType == runtimeapi.SecurityProfile_RuntimeDefault {
		s.Linux.Seccomp = seccomp.DefaultProfile(s)
		return nil
	}
	if in.Seccomp == nil {
		return invalid("seccomp profile %q was not read", profile.LocalhostRef)
	}
	s.Linux.Seccomp = in.Seccomp
	return nil
}

// CommonSeccomp returns the default seccomp profile for two common capability sets: the default set, and the empty set
// required by the "restricted" Pod Security Standard.
func CommonSeccomp(h Host) []*specs.LinuxSeccomp {
	var profiles []*specs.LinuxSeccomp
	for _, granted := range [][]string{intersect(defaultCapabilities, h.Capabilities), nil} {
		s := &specs.Spec{Process: &specs.Process{Capabilities: &specs.LinuxCapabilities{Bounding: granted}}, Linux: &specs.Linux{}}
		profiles = append(profiles, seccomp.DefaultProfile(s))
	}
	return profiles
}

// SeccompProfile returns a container's seccomp profile from the current or the deprecated CRI field. The default is
// Unconfined.
func SeccompProfile(c *runtimeapi.ContainerConfig) *runtimeapi.SecurityProfile {
	sc := c.GetLinux().GetSecurityContext()
	if p := sc.GetSeccomp(); p != nil {
		return p
	}
	return parseProfile(sc.GetSeccompProfilePath(), runtimeapi.SecurityProfile_Unconfined) //nolint:staticcheck // still sent by old clients
}

// parseProfile converts a deprecated CRI field. Any other text than a known form yields the fallback.
func parseProfile(text string, fallback runtimeapi.SecurityProfile_ProfileType) *runtimeapi.SecurityProfile {
	switch ref, local := strings.CutPrefix(text, "localhost/"); {
	case local:
		return &runtimeapi.SecurityProfile{ProfileType: runtimeapi.SecurityProfile_Localhost, LocalhostRef: ref}
	case text == "runtime/default" || text == "docker/default":
		return &runtimeapi.SecurityProfile{ProfileType: runtimeapi.SecurityProfile_RuntimeDefault}
	case text == "unconfined":
		return &runtimeapi.SecurityProfile{ProfileType: runtimeapi.SecurityProfile_Unconfined}
	}
	return &runtimeapi.SecurityProfile{ProfileType: fallback}
}

// AppArmorProfile returns the name of the AppArmor profile that the container runs under, "" for unconfined. As with
// containerd, a container that specifies no profile gets the runtime's default, or runs unconfined if it is privileged.
func (in *Input) AppArmorProfile() string {
	p := in.security().GetApparmor()
	if p == nil {
		p = parseProfile(in.security().GetApparmorProfile(), runtimeapi.SecurityProfile_RuntimeDefault) //nolint:staticcheck // still sent by old clients
	}
	switch p.ProfileType {
	case runtimeapi.SecurityProfile_Localhost:
		return strings.TrimPrefix(p.LocalhostRef, "localhost/")
	case runtimeapi.SecurityProfile_RuntimeDefault:
		if !in.privileged() {
			return in.Host.DefaultAppArmorProfile
		}
	}
	return ""
}

func setAppArmor(in *Input, s *specs.Spec) error {
	profile := in.AppArmorProfile()
	if profile != "" && !in.Host.AppArmor {
		return invalid("AppArmor profile %q: AppArmor is not enabled on the node", profile)
	}
	s.Process.ApparmorProfile = profile
	return nil
}

func setSELinux(in *Input, s *specs.Spec) {
	s.Linux.MountLabel = in.SELinux.Mount
	if !in.privileged() {
		s.Process.SelinuxLabel = in.SELinux.Process
	}
}
