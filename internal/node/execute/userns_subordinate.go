package execute

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/moby/sys/user"
)

// podsUser is the user whose subordinate IDs are meant for pods, by upstream's convention.
const podsUser = "kubelet"

// subordinateIDs describes which host IDs pods may use.
type subordinateIDs struct {
	// reserved holds the ranges of other users, who could signal a pod's processes and read its files.
	reserved []idRange
	// pools holds the ranges of podsUser, for each file that has any. It is empty if that user does not exist.
	pools map[string][]idRange
}

// allow reports whether r is in every pool and overlaps no reserved range.
func (s subordinateIDs) allow(r idRange) bool {
	for _, pool := range s.pools {
		if !slices.ContainsFunc(pool, r.within) {
			return false
		}
	}
	return !slices.ContainsFunc(s.reserved, r.overlaps)
}

// readSubordinateIDs reads subuid(5) and subgid(5) files. It rounds reserved ranges outward to whole blocks, and pools inward.
func readSubordinateIDs(passwd string, files []string) (subordinateIDs, error) {
	s := subordinateIDs{pools: map[string][]idRange{}}
	accounts, err := user.ParsePasswdFileFilter(passwd, func(u user.User) bool { return u.Name == podsUser })
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return s, fmt.Errorf("look up the user %s: %w", podsUser, err)
	}
	for _, file := range files {
		entries, err := user.ParseSubIDFile(file)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return s, fmt.Errorf("read subordinate IDs: %w", err)
		}
		for _, e := range entries {
			if e.Count <= 0 || e.SubID < 0 || e.SubID >= 1<<32 {
				continue
			}
			start, end := e.SubID, e.SubID+min(e.Count, 1<<32)
			switch {
			case len(accounts) > 0 && (e.Name == podsUser || e.Name == strconv.Itoa(accounts[0].Uid)):
				s.pools[file] = append(s.pools[file], blocksBetween(start+IDBlock-1, end))
			case e.Name != podsUser:
				s.reserved = append(s.reserved, blocksBetween(start, end+IDBlock-1))
			}
		}
	}
	return s, nil
}

// blocksBetween returns the blocks from the one that contains the ID start up to, but excluding, the one that contains end.
func blocksBetween(start, end int64) idRange {
	return idRange{uint32(start / IDBlock), uint32(max(end/IDBlock-start/IDBlock, 0))}
}
