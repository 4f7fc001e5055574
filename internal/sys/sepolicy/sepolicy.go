// Package sepolicy queries the host's SELinux policy.
package sepolicy

import (
	"errors"
	"fmt"
	"os"
	"regexp"

	"github.com/opencontainers/selinux/go-selinux"
	"github.com/opencontainers/selinux/go-selinux/label"
	"golang.org/x/sys/unix"
)

const seLinuxFS = "/sys/fs/selinux"

// ContainerLabel returns the default SELinux label for container processes, without MCS categories. It is empty if
// SELinux is disabled or the policy defines no container type. For example, Debian 12's policy refers to a container
// type but does not define it.
func ContainerLabel() (string, error) {
	process, _, err := defaultLabels()
	return process, err
}

// FileLabel is like ContainerLabel, but returns the label for containers' files.
func FileLabel() (string, error) {
	_, file, err := defaultLabels()
	return file, err
}

func defaultLabels() (process, file string, err error) {
	process, file, err = label.InitLabels([]string{"level:s0"})
	if err != nil || process == "" {
		return "", "", err
	}
	// Only EINVAL means that the policy does not define the label. On any other error, keep the label, so that
	// containers stay confined.
	if errors.Is(selinux.SecurityCheckContext(process), unix.EINVAL) {
		return "", "", nil
	}
	return process, file, nil
}

var (
	labelName  = regexp.MustCompile(`^[\w.-]*$`)
	labelLevel = regexp.MustCompile(`^(s\d+(:c\d+([.,]c\d+)*)?(-s\d+(:c\d+([.,]c\d+)*)?)?)?$`)
)

// CheckFields rejects values that are neither empty nor valid fields of a label. The API does not validate them, and
// the label becomes a quoted mount option, which an embedded quote would terminate.
func CheckFields(user, role, typ, level string) error {
	if !labelName.MatchString(user+role+typ) || !labelLevel.MatchString(level) {
		return fmt.Errorf("invalid SELinux options: user %q, role %q, type %q, level %q", user, role, typ, level)
	}
	return nil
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
