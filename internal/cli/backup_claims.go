package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/cluster/state/backup"
)

// reportClaims prints how many volumes a backup has in each state, and names those that are not consistent.
func reportClaims(out io.Writer, claims []backup.Claim, withPause bool) {
	byState := map[backup.ClaimState][]backup.Claim{}
	var longestPause time.Duration
	for _, c := range claims {
		byState[c.State] = append(byState[c.State], c)
		longestPause = max(longestPause, c.Paused)
	}

	var counts []string
	for _, group := range []struct {
		state   backup.ClaimState
		warning string
	}{
		{backup.Consistent, ""},
		{backup.Changed, "these volumes changed during the copy, or their hooks failed, so their applications may find them corrupt"},
		{backup.Excluded, "these volumes are excluded, and are NOT in the backup"},
		{backup.Missing, "these volumes are NOT in the backup"},
		{backup.Ignored, "proa does not follow these annotations for Velero"},
	} {
		members := byState[group.state]
		if len(members) == 0 {
			continue
		}
		if group.state != backup.Ignored {
			counts = append(counts, fmt.Sprintf("%d %s", len(members), group.state))
		}
		if group.warning != "" {
			fmt.Fprintf(out, "Warning: %s:\n", group.warning)
			for _, c := range members {
				fmt.Fprintln(out, " ", c)
			}
		}
	}

	switch {
	case withPause && longestPause > 0:
		pause := max(longestPause.Round(time.Millisecond), time.Millisecond)
		fmt.Fprintf(out, "volumes: %s; the longest pause of a pod was %v\n", strings.Join(counts, ", "), pause)
	case len(counts) > 0:
		fmt.Fprintf(out, "volumes: %s\n", strings.Join(counts, ", "))
	}
}
