package cri

import (
	"fmt"

	"github.com/opencontainers/selinux/go-selinux"

	"github.com/proa-project/proa/internal/sys/sepolicy"
)

// SELinuxProblem returns an error with the remedy if the enforced policy does not let this process start containers.
// Fedora's policy lets every service do that, and Debian's only the container engines that it knows.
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
	if allowed, err := sepolicy.MayTransition(own, container); allowed || err != nil { // a policy may also deny the query
		return nil
	}
	from, to := labelType(own), labelType(container)
	// semodule is confined, and cannot read a file in /run or /etc.
	return fmt.Errorf("SELinux does not let it (%s) start containers (%s). Allow that with `echo '%s' >/var/lib/selinux/proa.cil && semodule -i /var/lib/selinux/proa.cil`, as root",
		from, to, fmt.Sprintf(policyModule, from))
}

// policyModule is a module in CIL that lets a type start containers, and lets them use the stdio that it passes to them.
const policyModule = "(allow %[1]s container_domain (process (transition))) (allow %[1]s container_domain (process2 (nnp_transition nosuid_transition))) " +
	"(allow container_domain %[1]s (fd (use))) (allow container_domain %[1]s (fifo_file (open getattr read write append ioctl lock)))"

// labelType returns the third part of user:role:type:level.
func labelType(text string) string {
	context, _ := selinux.NewContext(text)
	return context["type"]
}
