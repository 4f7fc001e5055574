package testnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// unit is the name under which specs find the node. It must match kubelet-\w+.
const unit = "kubelet-proa"

// systemctl implements the verbs that the specs use. Like systemctl kill, stop sends SIGTERM to
// the agent and leaves the containers running.
const systemctl = `
pid() { "$proa" status -o json --data-dir "$data" | sed -n 's/.*"pid": *\([0-9]*\).*/\1/p'; }
stop() {
	pid=$(pid)
	[ -z "$pid" ] || kill "$pid"
	while [ -n "$pid" ] && [ -e "/proc/$pid" ]; do sleep 0.1; done
}
start() { [ -n "$(pid)" ] || "$proa" up --service=false --data-dir "$data" --config "$config"; }
case "$1 $2" in
"list-units *kubelet*") echo "$unit.service" ;;
"reset-failed $unit") ;;
"kill $unit" | "stop $unit") stop ;;
"start $unit") start ;;
"restart $unit") stop && start ;;
*) echo "systemctl $*: not supported" >&2; exit 1 ;;
esac
`

// sudo keeps the PATH; the suite runs as root already. On cgroup v1, eviction specs drop the pods'
// page cache through a fixed path, which it redirects to the node's cgroup.
const sudo = `
[ "$1 $2" != "sh -c" ] || exec sh -c "$(printf %s "$3" | sed "s|/sys/fs/cgroup/memory/*kubepods/|/sys/fs/cgroup/memory/$cgroup/kubepods/|")"
exec "$@"
`

func (n *Node) binDir() string { return filepath.Join(n.Dir, "bin") }

// Env returns the environment variables that specs need in addition to the process's own.
func (n *Node) Env() []string { return []string{"PATH=" + n.binDir() + ":" + os.Getenv("PATH")} }

func (n *Node) writeCommands(cgroup string) error {
	header := fmt.Sprintf("#!/bin/sh\nproa=%s data=%s config=%s unit=%s cgroup=%s", quote(n.Binary), quote(n.dataDir()), quote(n.configFile()), unit, cgroup)
	return errors.Join(
		os.WriteFile(filepath.Join(n.binDir(), "systemctl"), []byte(header+systemctl), 0o755),
		os.WriteFile(filepath.Join(n.binDir(), "sudo"), []byte(header+sudo), 0o755),
	)
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
