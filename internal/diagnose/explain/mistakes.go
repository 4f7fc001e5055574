package explain

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

var (
	execFailed    = regexp.MustCompile(`exec: ("(?:[^"\\]|\\.)*"): .*(permission denied|not found in \$PATH|no such file or directory)`)
	mountMismatch = regexp.MustCompile(`error mounting .* to rootfs at "([^"]+)".*not a directory`)
	// noInterpreter matches the error for a command whose interpreter is missing. The runtime logs this error only
	// after it has found the command itself, so "no such file" must refer to the interpreter.
	noInterpreter = regexp.MustCompile(`^exec (\S+): no such file or directory$`)
	wrongFormat   = regexp.MustCompile(`^exec \S+: exec format error$`)
	// These patterns cover the error formats of C and Go programs, nginx, Python and Node.js.
	readOnlyWrite = regexp.MustCompile(`(?i)(?:^|[\s'"])(/[^\s:'"]+)['"]?(?::| failed \(30:) read-only file system|read-only file system(?::|, \w+) '(/[^']+)'`)
	portInUse     = regexp.MustCompile(`(?i)address (already )?in use`)
	localRefused  = regexp.MustCompile(`(?i)(127\.0\.0\.1|localhost|\[::1\]).*connection refused|ECONNREFUSED (127\.0\.0\.1|::1)`)
)

// mistake returns the remedy for a crash that points to a common mistake in the spec or the image, or "".
func (a *Report) mistake(c *v1.Container, exit *v1.ContainerStateTerminated) string {
	log, known := a.Logs[c.Name]
	switch {
	case exit.Reason == "StartError":
		return startMistake(a.Pod, c, exit.Message)
	case exit.ExitCode != 0:
		return loggedMistake(a.Pod, c, strings.Join(log, "\n"))
	case known && len(log) == 0 && len(c.Command)+len(c.Args) == 0 && runTime(exit) < Patience:
		return "the container has no command, and the image's default exits immediately: set one that stays in the foreground"
	}
	return ""
}

func startMistake(p *v1.Pod, c *v1.Container, message string) string {
	if m := mountMismatch.FindStringSubmatch(message); m != nil {
		return "the mount at " + m[1] + " puts a directory on a file, or the reverse: to mount one file, set subPath to a file or key that the volume has"
	}
	m := execFailed.FindStringSubmatch(message)
	if m == nil {
		return ""
	}
	command, denied := strings.Trim(m[1], `"`), m[2] == "permission denied"
	switch volume, _ := volumeAt(p, c, command); {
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
		return m[1] + " exists, but its interpreter does not: check a script's #! line and remove CRLF line endings, or build a binary for the image's C library"
	}
	if m := readOnlyWrite.FindStringSubmatch(log); m != nil {
		if remedy := readOnlyMistake(p, c, m[1]+m[2]); remedy != "" {
			return remedy
		}
	}
	switch {
	case wrongFormat.MatchString(log):
		return Advice(log)
	case p.Spec.HostNetwork:
	case portInUse.MatchString(log) && len(p.Spec.Containers) > 1:
		return "the containers of a pod share its ports: if two listen on the same one, change one of them"
	case localRefused.MatchString(log):
		return "localhost is the pod itself: if the server runs in another pod, connect to the name of its Service"
	}
	return ""
}

// readOnlyMistake names the setting that makes a file read-only, or returns "".
func readOnlyMistake(p *v1.Pod, c *v1.Container, file string) string {
	switch volume, readOnly := volumeAt(p, c, file); {
	case volume != nil && isProjected(volume):
		return fmt.Sprintf("volume %s is of a type that is always read-only: if the process must write there, copy the files to an emptyDir in an init container", volume.Name)
	case readOnly:
		return fmt.Sprintf("volume %s is mounted with readOnly: remove that if the process must write there", volume.Name)
	case volume != nil || strings.HasPrefix(file, "/proc/") || strings.HasPrefix(file, "/sys/"):
	case c.SecurityContext != nil && ptr.Deref(c.SecurityContext.ReadOnlyRootFilesystem, false):
		return "the container has readOnlyRootFilesystem: give the process an emptyDir to write to, or remove that setting"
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

// volumeAt returns the volume that contains the given container path, or nil, and whether it is mounted read-only.
func volumeAt(p *v1.Pod, c *v1.Container, file string) (volume *v1.Volume, readOnly bool) {
	var name, deepest string
	for _, m := range c.VolumeMounts {
		if dir := path.Clean(m.MountPath) + "/"; len(dir) > len(deepest) && strings.HasPrefix(path.Clean(file)+"/", dir) {
			name, deepest, readOnly = m.Name, dir, m.ReadOnly
		}
	}
	for i := range p.Spec.Volumes {
		if p.Spec.Volumes[i].Name == name {
			return &p.Spec.Volumes[i], readOnly
		}
	}
	return nil, false
}

// isProjected reports whether v is a ConfigMap, Secret, projected or downward API volume.
func isProjected(v *v1.Volume) bool {
	return v.ConfigMap != nil || v.Secret != nil || v.Projected != nil || v.DownwardAPI != nil
}
