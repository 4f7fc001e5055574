package usage

import (
	"context"
	"path"
	"slices"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// UnownedIn returns the directories that a backup with these records has, although they have no claim's data. It omits those of
// a node that does not respond.
func UnownedIn(ctx context.Context, c *connect.Cluster, records []archive.Record) []Unowned {
	nodes := []string{c.LocalStatus.Node}
	for _, claim := range records {
		if claim.Saved() && !slices.Contains(nodes, claim.Node) {
			nodes = append(nodes, claim.Node)
		}
	}
	usage, _ := measure(ctx, c, nodes)

	// A node of an earlier release does not report which of its directories are copies of a claim.
	isRecorded := map[string]bool{}
	for _, record := range records {
		isRecorded[record.Volume] = record.Name != ""
	}
	return slices.DeleteFunc(join(nil, nil, usage).Unowned, func(d Unowned) bool {
		return d.SetAside || d.CopyOf != "" || isRecorded[path.Base(d.Path)]
	})
}
