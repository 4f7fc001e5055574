// Package criulog finds the cause of a failure in the log of CRIU, whose exit status and RPC response have none.
package criulog

import "strings"

// harmless is part of an error that CRIU logs whenever it lacks CAP_SYS_RESOURCE, and then ignores.
const harmless = "Can't setup RLIMIT_NOFILE for self"

// Cause returns the first error in a log, or "" if there is none. Later errors only report the steps that it has ended.
func Cause(log []byte) string {
	for line := range strings.Lines(string(log)) {
		_, located, _ := strings.Cut(line, "Error (")
		_, message, found := strings.Cut(located, "): ")
		if found && !strings.Contains(message, harmless) {
			return strings.TrimSpace(message)
		}
	}
	return ""
}
