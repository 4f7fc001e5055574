// Package testnode provides the host that upstream's node suite expects: an API server, and one
// node that specs can stop, reconfigure and restart independently of it.
//
//	isolate.go    the namespaces that keep the suite away from the real host
//	node.go       the API server and the node
//	systemctl.go  the systemctl command with which specs stop and start the node
//	ports.go      the kubelet's plain HTTP ports
package testnode

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// isolatedEnv is set inside the namespaces.
const isolatedEnv = "PROA_NODE_SUITE_ISOLATED"

// prepareHost runs as PID 1 of the namespaces, and reaps orphans while it waits for the command.
// The private /run hides the host's systemd, D-Bus and other clusters. /var/lib gets an
// overlay, because a mount on /var/lib/kubelet would vanish when a cluster of the host removes that
// directory. The overlay shows no mounts below /var/lib, and writes to it are discarded.
const prepareHost = `set -e
for dir in $(findmnt -rno TARGET | grep -E '^/(run|var/log|var/lib/kubelet)/' | sort -r); do umount --lazy "$dir" || true; done
mount --make-rshared /
for dir in /run /var/log; do mount -t tmpfs -o mode=755 tmpfs $dir; done
mkdir /run/upper /run/work
mount -t overlay -o lowerdir=/var/lib,upperdir=/run/upper,workdir=/run/work overlay /var/lib
rm -rf /var/lib/kubelet
ip link add eth0 type veth peer name eth1
ip addr add 198.18.0.2/24 dev eth0
for link in lo eth0 eth1; do ip link set $link up; done
ip route add default via 198.18.0.1
trap : INT TERM
"$@" || exit
`

// Isolate executes the current process again in new network, mount, PID and IPC namespaces, and
// returns nil only there. Specs use fixed ports, delete files below /var/lib/kubelet and look up
// processes by name, so they must not see the real host. Whatever they leave running dies with the
// PID namespace.
func Isolate() error {
	if os.Getenv(isolatedEnv) != "" {
		return nil
	}
	self, err := os.Executable()
	unshare, lookErr := exec.LookPath("unshare")
	if err := errors.Join(err, lookErr); err != nil {
		return err
	}
	args := []string{"unshare", "--net", "--mount", "--pid", "--ipc", "--fork", "--kill-child", "--mount-proc", "bash", "-c", prepareHost, "bash", self}
	return fmt.Errorf("execute unshare: %w", syscall.Exec(unshare, append(args, os.Args[1:]...), append(os.Environ(), isolatedEnv+"=1")))
}
