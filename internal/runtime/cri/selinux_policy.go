package cri

import (
	"fmt"

	"github.com/opencontainers/selinux/go-selinux"

	"github.com/proa-project/proa/internal/sys/sepolicy"
)

// SELinuxProblem returns an error if the enforced SELinux policy forbids this process to start containers. The error
// explains how to fix the policy. Fedora's policy lets every service start containers, while Debian's allows only known
// container engines.
func SELinuxProblem() error {
	if !selinux.GetEnabled() || selinux.EnforceMode() != selinux.Enforcing {
		return nil
	}
	container, err := sepolicy.ContainerLabel()
	if err != nil || container == "" {
		return err
	}
	own, err := selinux.CurrentLabel()
	if err != nil {
		return fmt.Errorf("its SELinux label is unknown: %w", err)
	}
	// Report no problem if the check fails: the SELinux policy may simply forbid this process to query permissions.
	if allowed, err := sepolicy.MayTransition(own, container); allowed || err != nil {
		return nil
	}
	from := labelType(own)
	return fmt.Errorf("SELinux does not let proa (type %s) start containers (type %s). To allow it, run `%s` as root", from, labelType(container), policyRemedy(from))
}

// policyRemedy returns a shell command that extends the SELinux policy, so that processes of the given type can run
// containers. The command grants the same permissions as Fedora's policy does.
func policyRemedy(engine string) string {
	const (
		file         = "/var/lib/selinux/proa.cil"   // semodule is confined, and cannot read a file in /run or /etc
		capabilities = "container_use_host_all_caps" // without this boolean, even default capabilities such as CAP_CHOWN are denied
	)
	command := fmt.Sprintf("echo '"+policyModule+"' >%[2]s && semodule -i %[2]s", engine, file)
	if sepolicy.HasBoolean(capabilities) {
		command += " && setsebool -P " + capabilities + " on"
	}
	return command
}

// policyModule is the template of a CIL module that lets an SELinux type start containers and pass stdio to them.
const policyModule = "(allow %[1]s container_domain (process (transition))) (allow %[1]s container_domain (process2 (nnp_transition nosuid_transition))) " +
	"(allow container_domain %[1]s (fd (use))) (allow container_domain %[1]s (fifo_file (open getattr read write append ioctl lock)))"

// labelType returns the third part of user:role:type:level.
func labelType(text string) string {
	context, _ := selinux.NewContext(text)
	return context["type"]
}
