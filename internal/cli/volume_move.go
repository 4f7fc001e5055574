package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/userdata/mover"
)

func (h owner) VolumeMove(ctx context.Context, opts command.VolumeMoveOptions, claims []string) error {
	switch {
	case opts.All == (len(claims) > 0):
		return errors.New("specify claims as NAMESPACE/NAME, or --from NODE --all")
	case opts.To == "":
		return errors.New("specify the new node with --to")
	case opts.From == opts.To:
		return errors.New("--from and --to must name different nodes")
	}
	for _, claim := range claims {
		if err := checkClaimName(claim); err != nil {
			return err
		}
	}
	cluster, _, err := h.moverOf(ctx, opts.Force)
	if err != nil {
		return err
	}

	switch {
	case opts.UseExisting:
		cluster.Existing = mover.UseExisting
	case opts.Overwrite:
		cluster.Existing = mover.SetAsideExisting
	}

	move := cluster.Move
	if opts.All {
		move = cluster.MoveAll
		if claims, err = cluster.ClaimsOn(ctx, opts.From); err != nil {
			return err
		}
		if len(claims) == 0 {
			fmt.Fprintf(h.out, "node %s has no claims\n", opts.From)
		}
	}
	return move(ctx, claims, opts.To, func(m mover.Moved) {
		switch {
		case m.From == m.To:
			fmt.Fprintf(h.out, "%s is on node %s\n", m.Claim, m.To)
		case m.IsKept:
			fmt.Fprintf(h.out, "%s now has the copy on node %s, which was last written at %s; node %s keeps the previous data\n",
				m.Claim, m.To, m.Modified.Local().Format(time.DateTime), m.From)
		case m.Found:
			fmt.Fprintf(h.out, "%s now has the data that was on node %s, because node %s had none; it was last changed at %s\n",
				m.Claim, m.To, m.From, m.Modified.Local().Format(time.DateTime))
		default:
			fmt.Fprintf(h.out, "%s has moved from node %s to node %s (%s)\n", m.Claim, m.From, m.To, bytesText(m.Size))
		}
	})
}

func checkClaimName(claim string) error {
	if namespace, name, _ := strings.Cut(claim, "/"); namespace == "" || name == "" || strings.Contains(name, "/") {
		return fmt.Errorf("specify the claim %q as NAMESPACE/NAME", claim)
	}
	return nil
}
