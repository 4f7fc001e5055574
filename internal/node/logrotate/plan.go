package logrotate

import (
	"slices"
	"strings"
)

// stampLayout is the time in the name of a rotated log. It is in UTC, so that names sort by time even across
// daylight saving changes.
const stampLayout = "20060102-150405"

// plan lists the old logs to remove and compress before the next rotation.
type plan struct {
	remove, compress []string
}

// planFor selects the files to remove and compress, given the names in the log directory. Temporary files left by a crash are
// removed. The newest rotated logs, up to the given count, are kept and compressed; older ones are removed.
func planFor(log string, names []string, keep int) plan {
	var p plan
	var old []string
	for _, name := range names {
		stamp, rotated := strings.CutPrefix(name, log+".")
		switch {
		case !rotated:
		case strings.HasSuffix(stamp, ".tmp"):
			p.remove = append(p.remove, name)
		case strings.Trim(strings.TrimSuffix(stamp, ".gz"), "0123456789-.") != "":
			// The suffix is not a timestamp, so this is not a rotated log. Ignore the file.
		case strings.HasSuffix(stamp, ".gz") && slices.Contains(names, strings.TrimSuffix(name, ".gz")):
			// The compressed file is complete, but a crash occurred before the original was removed.
			p.remove = append(p.remove, strings.TrimSuffix(name, ".gz"))
			old = append(old, name)
		case slices.Contains(names, name+".gz"):
		default:
			old = append(old, name)
		}
	}
	slices.Sort(old)
	for len(old) > max(keep, 0) {
		p.remove = append(p.remove, old[0])
		old = old[1:]
	}
	for _, name := range old {
		if !strings.HasSuffix(name, ".gz") {
			p.compress = append(p.compress, name)
		}
	}
	return p
}
