package mover

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/userdata/scanner"
)

// transfer fills the copies of a cutover from their sources, and runs it.
func (m move) transfer(ctx context.Context, last *cutover) error {
	if err := m.checkServers(ctx, len(last.copies)); err != nil { // the cutover does so too, but after the copying
		return err
	}
	o := m.newOperation(ctx)
	defer o.end()
	last.operation = o
	if m.Existing == UseExisting {
		return m.switchCopies(last)
	}

	var staged []*newCopy
	for _, cp := range last.copies {
		if err := o.prepareMove(cp); err != nil {
			return o.explain(err)
		}
		if cp.isStaged() {
			staged = append(staged, cp)
		}
	}

	if err := m.checkFound(last.copies); err != nil {
		return err
	}

	isFirst := true
	err := scanner.Precopy(func() (scanner.Stats, error) {
		defer func() { isFirst = false }()
		return o.passAll(staged, isFirst, false)
	})
	if err != nil {
		return o.explain(err)
	}

	last.complete = func() error {
		o.Notify.Stagef("Copying the last changes")
		_, err := o.passAll(staged, false, true)
		return err
	}
	return last.run()
}

// checkFound returns an error unless the user has named each claim that would get the target's directory. That may have data which
// a restore has replaced.
func (m move) checkFound(copies []*newCopy) error {
	var found, unnamed []string
	for _, cp := range copies {
		if cp.isStaged() {
			continue
		}
		found = append(found, cp.claim)
		if !slices.Contains(m.named, cp.claim) {
			unnamed = append(unnamed, fmt.Sprintf("node %s lacks the data of claim %s, and node %s has a copy that was last changed at %s",
				cp.from, cp.claim, m.to.Name, timeText(cp.target.Modified)))
		}
	}
	if len(unnamed) == 0 {
		return nil
	}
	return fmt.Errorf("%s. That data may be outdated: to use it, run `proa volume move %s --to %s`",
		strings.Join(unnamed, "; "), strings.Join(found, " "), m.to.Name)
}

// prepareMove stages a copy. If the source lacks the data, it takes the directory that the target has instead, as it may after
// the restore of a state from before a move.
func (o *operation) prepareMove(cp *newCopy) (err error) {
	if err := o.open(cp.from); err != nil {
		return err
	}
	if cp.offer, err = o.do(cp.from, control.OfferVolume, control.TransferRequest{Volume: cp.volume.Name}); err != nil {
		return err
	}
	if !cp.offer.Exists {
		cp.target, err = o.do(cp.to.Name, control.InspectVolume, control.TransferRequest{Volume: cp.volume.Name})
		if err == nil && !cp.target.Exists {
			return fmt.Errorf("neither node %s nor node %s has the data of claim %s: `proa volume ls` shows whether another has",
				cp.from, cp.to.Name, cp.claim)
		}
		return err
	}

	if spare := cp.volume.Annotations[relocation.SpareCopy]; spare != "" {
		if err := o.discardSpare(o.ctx, cp.volume.Name, cp.from); err != nil {
			o.Notify.Warnf("%s: node %s keeps a copy from an interrupted move: %v", cp.claim, spare, err)
		}
	}
	cp.annotations = map[string]string{relocation.SpareCopy: cp.from}
	if err := o.stage(cp); err != nil {
		return err
	}
	// A spare copy has nothing that the source lacks.
	if o.Existing != SetAsideExisting && cp.volume.Annotations[relocation.SpareCopy] != cp.to.Name {
		if err := o.checkExisting(cp); err != nil {
			return err
		}
	}
	o.routeMove(cp)
	o.Notify.Stagef("Copying %s (%s) from node %s to node %s", cp.claim, bytesText(cp.offer.Bytes), cp.from, cp.to.Name)
	return nil
}

// passAll brings all copies up to date.
func (o *operation) passAll(copies []*newCopy, first, last bool) (total scanner.Stats, _ error) {
	for _, cp := range copies {
		var expected int64
		if first {
			expected = cp.offer.Bytes
		}
		state, err := o.withProgress(cp, expected, func() (control.TransferState, error) { return o.pass(cp, last) })
		if err != nil {
			return total, fmt.Errorf("copy %s: %w", cp.claim, err)
		}
		total.Read += state.Read
		total.Dirty += state.Dirty
	}
	return total, nil
}
