package explain

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/sys/printable"
)

var (
	execFailed = regexp.MustCompile(`exec: ("(?:[^"\\]|\\.)*"): .*(permission denied|not found in \$PATH|no such file or directory)`)
	// mountMismatch matches the error for a directory that is mounted on a file, or the reverse. Since 1.5.4, runc mounts
	// on a file with move_mount(2), which reports the mismatch as an invalid argument.
	mountMismatch = regexp.MustCompile(`error mounting .* to rootfs at "([^"]+)"(.*not a directory|: move_mount .*invalid argument)`)
	// noInterpreter matches the error for a command whose interpreter is missing. The runtime logs this error only
	// after it has found the command itself, so "no such file" must refer to the interpreter.
	noInterpreter  = regexp.MustCompile(`^exec (\S+): no such file or directory$`)
	wrongFormat    = regexp.MustCompile(`^exec \S+: exec format error$`)
	foreignAddress = regexp.MustCompile(`(?i)(bind|listen).*(cannot assign requested address|address not available)`)
)

// mistake returns the remedy for a crash that points to a common mistake in the spec or the image, or "".
func (a *Report) mistake(c *v1.Container, exit *v1.ContainerStateTerminated) string {
	log, known := a.Logs[c.Name]
	switch {
	case exit.ExitCode != 0:
		log = withoutSurvived(log)
		return cmp.Or(splitScript(c), loggedMistake(a.Pod, c, strings.Join(log, "\n")), syntaxMistake(a.Pod, c, log), moduleMistake(c, log))
	case known && len(log) == 0 && len(c.Command)+len(c.Args) == 0 && runTime(exit) < Patience:
		return "the container has no command, and the image's default exits immediately: set one that stays in the foreground"
	}
	return ""
}

// withoutSurvived drops the notices, warnings and failures of telemetry that precede a log's last error.
func withoutSurvived(log []string) []string {
	survived := func(line string) bool { return IsMinor(line) || Auxiliary.In(line) }
	for i, line := range slices.Backward(log) {
		if IsErrorLine(line) && !IsMinor(line) {
			return append(slices.DeleteFunc(slices.Clone(log[:i]), survived), log[i:]...)
		}
	}
	return log
}

// explainStall adds a remedy for a container that keeps running without finishing or becoming ready.
func (a *Report) explainStall(f *Finding) {
	c := container(a.Pod, f.Subject)
	if c == nil || !f.IsProblem() {
		return
	}
	if f.Reason == InitRunning && len(a.ownSockets(c)) > 0 {
		f.Remedy = "it runs a server, and the pod waits for it to exit: if it is a sidecar, give it restartPolicy Always"
	} else if log := a.Logs[c.Name]; len(log) > 0 && ProbeStatus(f.Because)/100 != 4 {
		// The process has survived earlier errors, so only its last line counts, and those that it repeats.
		current := []string{log[len(log)-1]}
		for _, e := range a.Errors {
			if a.isStuckOn(c, e) {
				current = append(current, e.Text)
			}
		}
		current = slices.DeleteFunc(current, func(line string) bool { return IsClientsFault(line) || Auxiliary.In(line) })
		f.Remedy = cmp.Or(loggedMistake(a.Pod, c, strings.Join(current, "\n")), f.Remedy)
	}
}

// isStuckOn reports whether a container keeps logging an error about something that it needs.
func (a *Report) isStuckOn(c *v1.Container, e LoggedError) bool {
	return e.Container == c.Name && e.Continues(a.Now) && !Auxiliary.In(e.Trace)
}

// splitScript returns the remedy for a shell command whose words are separate list items, or "".
func splitScript(c *v1.Container) string {
	words := slices.Concat(c.Command, c.Args)
	if len(words) < 4 || !slices.Contains([]string{"sh", "bash", "ash", "dash"}, path.Base(words[0])) || words[1] != "-c" || strings.Contains(words[2], "$") {
		return ""
	}
	if strings.HasPrefix(words[2], "-") || slices.Contains([]string{"--", "_", words[0]}, words[3]) { // an option, or a value for $0
		return ""
	}
	return fmt.Sprintf("sh -c runs only the next list item, %+q: put the whole script into that item", words[2])
}

func startMistake(p *v1.Pod, c *v1.Container, message string) string {
	if m := mountMismatch.FindStringSubmatch(message); m != nil {
		return "the mount at " + printable.Word(m[1]) +
			" puts a directory on a file, or the reverse: to mount one file, set subPath to a file or key that the volume has"
	}
	return commandMistake(p, c, message)
}

// rootlessMistake returns the remedy for a runtime's error if the pod has a field that rootless clusters reject, or "".
func (a *Report) rootlessMistake(message string) string {
	switch {
	case a.Foreign || a.Pod == nil || !strings.Contains(message, "operation not permitted"):
		return ""
	case !ptr.Deref(a.Pod.Spec.HostUsers, true) && strings.Contains(message, "start pause: "):
		return "a rootless cluster does not support `hostUsers: false`: remove the field, or run proa as root"
	case a.Pod.Spec.HostPID && strings.Contains(message, `error mounting "proc"`):
		return "a rootless cluster supports hostPID only with --private-host-paths: remove the field, or run proa as root"
	}
	return ""
}

// commandMistake returns the remedy for a command that could not be executed, or "".
func commandMistake(p *v1.Pod, c *v1.Container, message string) string {
	m := execFailed.FindStringSubmatch(message)
	if m == nil {
		return ""
	}
	command, denied := strings.Trim(m[1], `"`), m[2] == "permission denied"
	switch volume, _ := volumeAt(p, c, command); {
	case strings.HasPrefix(command, "-") && len(c.Command) > 0:
		return "command replaces the image's entrypoint: start it with the executable, or pass the flags as args"
	case strings.HasPrefix(command, "-"):
		return "args replace the image's CMD, and it has no entrypoint: name the executable in command"
	case !denied && strings.Contains(command, " "):
		return "the whole string is taken as the executable's name: make each argument a separate list item, or run it with sh -c"
	case volume == nil:
		return ""
	case !denied:
		return fmt.Sprintf("volume %s does not have the command, and hides the image's files at its mountPath: correct the command or the mount", volume.Name)
	case isProjected(volume):
		return fmt.Sprintf("the command is in volume %s, whose files are not executable by default: set its defaultMode, or the item's mode, to 0755", volume.Name)
	default:
		return fmt.Sprintf("the container's user may not execute the command: fix its file mode in volume %s", volume.Name)
	}
}

func loggedMistake(p *v1.Pod, c *v1.Container, log string) string {
	if m := noInterpreter.FindStringSubmatch(log); m != nil {
		return loggedFile(m[1]) + " exists, but its interpreter does not: " +
			"check a script's #! line and remove CRLF line endings, or build a binary for the image's C library"
	}
	remedy := cmp.Or(variableMistake(p, c, log), valueMistake(c, log), remedyFor(programErrors, log), peerMistake(c, log),
		memoryMistake(c, log), fileMistake(p, c, log), privilegeMistake(p, c, log))
	if remedy != "" {
		return remedy
	}

	local := localRefusal(log)
	switch {
	case wrongFormat.MatchString(log):
		return Advice(log)
	case p.Spec.HostNetwork && portInUse.In(log):
		return "with hostNetwork, the pod shares the node's ports: choose a free one, or remove hostNetwork"
	case p.Spec.HostNetwork:
	case foreignAddress.MatchString(log):
		return "the address that it binds is not the pod's: listen on 0.0.0.0"
	case portInUse.In(log) && len(pods.LongRunning(&p.Spec)) > 1:
		return "the containers of a pod share its ports: if two listen on the same one, change one of them"
	case strings.Contains(local, "::1") && !strings.Contains(log, "127.0.0.1"):
		return "it connects to the pod itself, and only over IPv6: for an IPv4 server in this pod use 127.0.0.1, and for another pod its Service"
	case local != "" && len(pods.LongRunning(&p.Spec)) > 1:
		return "localhost is the pod itself: use the address and port on which its other container listens or, for another pod, its Service"
	case local != "":
		return "localhost is the pod itself: if the server runs in another pod, connect to the name of its Service"
	}
	return ""
}

// IsLocalRefusal reports whether a line is about a refused connection to the pod itself.
func IsLocalRefusal(line string) bool { return localRefusal(line) != "" }

// localRefusal returns the last line that reports a refused connection to the pod itself, or "".
func localRefusal(log string) string {
	for _, line := range slices.Backward(strings.Split(log, "\n")) {
		if _, upstream, found := strings.Cut(line, ", upstream: "); found && Refused.In(line) { // nginx also names its client and itself
			line, _, _ = strings.Cut("refused "+upstream, ", ")
		}
		isLocal := slices.ContainsFunc([]string{"localhost", "127.0.0.1", "::1:", "[::1]", "(::1)"}, func(host string) bool {
			return strings.Contains(line, host)
		})
		if isLocal && Refused.In(line) && !Unresolved.In(line) && !LoginFailed.In(line) {
			return line
		}
	}
	return ""
}

// memoryUnitMistake returns the remedy for a memory limit so low that its unit must be wrong, or "".
func memoryUnitMistake(p *v1.Pod) string {
	all := slices.Concat(p.Spec.InitContainers, p.Spec.Containers)
	for i := range all {
		if limit := all[i].Resources.Limits.Memory(); !limit.IsZero() && limit.CmpInt64(64<<10) < 0 {
			return fmt.Sprintf("container %s has the memory limit %s: use the suffix Mi or Gi; no suffix means bytes, and m thousandths of a byte", all[i].Name, limit)
		}
	}
	return ""
}
