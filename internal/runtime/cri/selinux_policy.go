package cri

import (
	"fmt"
	"os"

	"github.com/opencontainers/selinux/go-selinux"
	"github.com/opencontainers/selinux/go-selinux/label"
)

const seLinuxFS = "/sys/fs/selinux"

// SELinuxProblem returns an error with the remedy if the enforced policy does not let this process start containers.
// Fedora's policy lets every service do that, and Debian's only the container engines that it knows.
func SELinuxProblem() error {
	if !selinux.GetEnabled() || selinux.EnforceMode() != selinux.Enforcing {
		return nil
	}
	container, _, err := label.InitLabels([]string{"level:s0"})
	if err != nil || container == "" {
		return err
	}
	own, err := selinux.CurrentLabel()
	if err != nil {
		return fmt.Errorf("its SELinux label is unknown: %w", err)
	}
	if allowed, err := mayTransition(own, container); allowed || err != nil { // a policy may also deny the query
		return nil
	}
	from, to := labelType(own), labelType(container)
	return fmt.Errorf("SELinux does not let it (%s) start containers (%s). Allow that with `echo '%s' >/run/proa.cil && semodule -i /run/proa.cil`, as root",
		from, to, fmt.Sprintf(policyModule, from, to))
}

// policyModule is a module in CIL that lets the first type start containers of the second.
const policyModule = "(allow %[1]s %[2]s (process (transition))) (allow %[1]s %[2]s (process2 (nnp_transition nosuid_transition)))"

// labelType returns the third part of user:role:type:level.
func labelType(text string) string {
	context, _ := selinux.NewContext(text)
	return context["type"]
}

// mayTransition queries the policy, as security_compute_av(3) does.
func mayTransition(from, to string) (bool, error) {
	class, err := selinux.ClassIndex("process")
	if err != nil {
		return false, err
	}
	text, err := os.ReadFile(seLinuxFS + "/class/process/perms/transition")
	if err != nil {
		return false, err
	}
	var permission, allowed uint // the first counts the bits of the second from 1
	if _, err := fmt.Sscan(string(text), &permission); err != nil {
		return false, err
	}
	query, err := os.OpenFile(seLinuxFS+"/access", os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer query.Close()
	if _, err := fmt.Fprintf(query, "%s %s %d", from, to, class); err != nil {
		return false, err
	}
	_, err = fmt.Fscanf(query, "%x", &allowed)
	return allowed>>(permission-1)&1 == 1, err
}
