package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// LogTail returns the last lines of one of the cluster's logs, such as "proa.log".
func (c *Cluster) LogTail(name string, lines int) string {
	return Tail(filepath.Join(c.Data, "log", name), lines)
}

// routine matches what the API server's libraries log for each of their workers at every shutdown.
var routine = regexp.MustCompile(`level=INFO msg="(Shutting down |quota evaluator worker shutdown)`)

// Tail returns a file's name and its last lines that are not routine, or the error of reading it.
func Tail(file string, lines int) string {
	data, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	all := slices.DeleteFunc(strings.Split(strings.TrimSpace(string(data)), "\n"), routine.MatchString)
	return file + ":\n" + strings.Join(all[max(0, len(all)-lines):], "\n") + "\n"
}

// Leftovers lists the resources that a stopped cluster has leaked, identified by name.
func (c *Cluster) Leftovers() string {
	var found []string
	for file, what := range map[string]string{"/proc/self/mountinfo": "mount", "/proc/net/dev": "link"} {
		data, _ := os.ReadFile(file)
		for line := range strings.Lines(string(data)) {
			if strings.Contains(line, " "+c.Data+" ") {
				continue // a disk that the test mounted
			}
			if strings.Contains(line, c.Data) || strings.Contains(line, c.ID()) {
				found = append(found, what+": "+line)
			}
		}
	}
	for _, pattern := range []string{"/sys/fs/cgroup/*/proa-" + c.ID(), "/sys/fs/cgroup/proa-" + c.ID(), "/run/proa/" + c.ID()} {
		matches, _ := filepath.Glob(pattern)
		found = append(found, matches...)
	}
	if c.PodsCgroup() == "/kubepods" {
		found = append(found, "cgroup: /kubepods")
	}
	processes, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, p := range processes {
		data, _ := os.ReadFile(p)
		if strings.Contains(string(data), c.ID()) || strings.Contains(string(data), "server\x00--data-dir\x00"+c.Data) {
			found = append(found, "process: "+strings.ReplaceAll(string(data), "\x00", " "))
		}
	}
	return strings.Join(found, "\n")
}
