// Package sepolicy queries the host's SELinux policy.
package sepolicy

import (
	"errors"
	"fmt"
	"os"

	"github.com/opencontainers/selinux/go-selinux"
	"github.com/opencontainers/selinux/go-selinux/label"
	"golang.org/x/sys/unix"
)

const seLinuxFS = "/sys/fs/selinux"

// ContainerLabel returns the default SELinux label for container processes, without MCS categories. It is empty if
// SELinux is disabled or the policy defines no container type. For example, Debian 12's policy refers to a container
// type but does not define it.
func ContainerLabel() (string, error) {
	process, _, err := label.InitLabels([]string{"level:s0"})
	if err != nil || process == "" {
		return "", err
	}
	// Only EINVAL means that the policy does not define the label. On any other error, keep the label, so that
	// containers stay confined.
	if errors.Is(selinux.SecurityCheckContext(process), unix.EINVAL) {
		return "", nil
	}
	return process, nil
}

// HasBoolean reports whether the policy defines the named SELinux boolean.
func HasBoolean(name string) bool {
	_, err := os.Stat(seLinuxFS + "/booleans/" + name)
	return err == nil
}

// MayTransition reports whether a process may change from one label to another, as security_compute_av(3) does.
func MayTransition(from, to string) (bool, error) {
	class, err := selinux.ClassIndex("process")
	if err != nil {
		return false, err
	}
	text, err := os.ReadFile(seLinuxFS + "/class/process/perms/transition")
	if err != nil {
		return false, err
	}
	var permission, allowed uint // permission is a 1-based bit index into the allowed mask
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
