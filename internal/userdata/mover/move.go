package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/userdata"
)

// Moved is the result of a move for one claim.
type Moved struct {
	Claim    string // NAMESPACE/NAME
	From, To string // the same if the claim was there already
	Size     int64  // bytes
	// Found means that the claim now has the copy that To had. From then had no data, unless IsKept is set.
	Found, IsKept bool
	// Modified is when a copy that was found was last changed.
	Modified time.Time
}

// ClaimsOn returns the claims that MoveAll must get to empty a node.
func (c Cluster) ClaimsOn(ctx context.Context, node string) ([]string, error) {
	core := c.API.CoreV1()
	nodes, nodesErr := connect.ListAll(ctx, core.Nodes().List)
	claims, claimsErr := connect.ListAll(ctx, core.PersistentVolumeClaims(metav1.NamespaceAll).List)
	objects, volumesErr := connect.ListAll(ctx, core.PersistentVolumes().List)
	if err := cmp.Or(nodesErr, claimsErr, volumesErr); err != nil {
		return nil, err
	}

	volumes := userdata.Classify(objects.Items, nodes.Items)
	keys := claimsOn(node, claims.Items, volumes)
	if len(keys) == 0 && !slices.ContainsFunc(nodes.Items, func(n v1.Node) bool { return n.Name == node }) {
		return nil, fmt.Errorf("the cluster has no node %q", node)
	}
	for _, volume := range userdata.On(node, volumes) {
		isRetained := volume.Object.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain
		if volume.Place == userdata.InStorage && isRetained && volume.Object.Status.Phase != v1.VolumeBound {
			c.Notify.Warnf("the retained volume %s stays on node %s, because no claim is bound to it", volume.Name, node)
		}
	}
	return keys, nil
}

// Move moves claims to a node, each with the others that its pods use, and reports each when it is there. It continues
// after a failure, and returns all errors. Repeating it completes an interrupted move.
//
// The user must have named the claims: one whose node lacks its data gets the directory that the target has, however old.
func (c Cluster) Move(ctx context.Context, claims []string, to string, report func(Moved)) error {
	return c.move(ctx, claims, to, move{named: claims, report: report})
}

// MoveAll is like Move for claims that the user has not named. It fails for those whose node lacks their data.
func (c Cluster) MoveAll(ctx context.Context, claims []string, to string, report func(Moved)) error {
	return c.move(ctx, claims, to, move{report: report})
}

func (c Cluster) move(ctx context.Context, claims []string, to string, m move) error {
	cmd, err := c.begin(ctx)
	if err != nil {
		return err
	}
	defer cmd.pods.stop()
	m.command = cmd
	m.tried = map[string]bool{}
	if m.to, err = cmd.target(to); err != nil {
		return err
	}

	var errs []error
	for _, key := range claims {
		if !m.tried[key] && ctx.Err() == nil {
			errs = append(errs, m.moveClaim(ctx, key))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return ctx.Err()
}

// move is one call of Move.
type move struct {
	*command
	to     *v1.Node
	report func(Moved)
	tried  map[string]bool
	named  []string // the claims that may get a directory that the target has
}

// maxAttempts limits how often a move starts again because another command has changed its claims.
const maxAttempts = 3

// moveClaim moves the group of a claim.
func (m move) moveClaim(ctx context.Context, key string) error {
	for attempt := 1; ; attempt++ {
		g, err := groupOf(key, m.pods.usersOf, func(key string) (binding, error) {
			b, err := m.read(ctx, key)
			b.needsNoSource = m.Existing == UseExisting
			return b, err
		})
		if err != nil {
			return err
		}
		for _, b := range g.movable {
			m.tried[b.key] = true
		}

		isOwnChange, err := m.moveGroup(ctx, g)
		if err == nil {
			return nil
		}
		// Another command makes any step fail, as when it deletes the source.
		if isOwnChange || attempt == maxAttempts || !errors.Is(err, errContended) && !m.hasChanged(ctx, g) {
			return fmt.Errorf("move claim %s: %w", key, err)
		}
	}
}

func (m move) hasChanged(ctx context.Context, g group) bool {
	return slices.ContainsFunc(g.movable, func(before binding) bool {
		now, err := m.read(ctx, before.key)
		return err == nil && now.volume != nil && !isSameBinding(now.volume.Object, before.volume.Object)
	})
}

// moveGroup reports whether it has committed a cutover.
func (m move) moveGroup(ctx context.Context, g group) (committed bool, _ error) {
	var arrived []*newCopy
	last := new(cutover)
	for _, b := range g.movable {
		cp := &newCopy{claim: b.key, volume: b.volume.Object, from: b.volume.Node, to: m.to}
		if cp.from == m.to.Name {
			arrived = append(arrived, cp)
		} else {
			last.copies = append(last.copies, cp)
		}
	}

	if len(last.copies) > 0 {
		if err := m.checkPods(ctx, g); err != nil {
			return false, err
		}
		if err := m.transfer(ctx, last); err != nil {
			return last.committed, err
		}
	}

	var errs []error
	for _, cp := range arrived {
		m.redirect(ctx, cp) // an interrupted move has not
	}
	for _, cp := range slices.Concat(arrived, last.copies) {
		if err := m.discardSpare(ctx, cp.volume.Name, m.to.Name); err != nil {
			errs = append(errs, fmt.Errorf("it is on node %s, but its old copy is not deleted; repeat the command: %w", m.to.Name, err))
		}
		m.report(Moved{
			Claim: cp.claim, From: cmp.Or(cp.from, cp.keepsOld), To: m.to.Name, Size: cp.offer.Bytes,
			Found: cp.from != m.to.Name && !cp.isStaged(), IsKept: cp.keepsOld != "", Modified: cp.target.Modified,
		})
	}
	last.awaitReplacements(ctx)
	return last.committed, errors.Join(errs...)
}

// checkPods returns an error unless the pods of a group may stop, and could start on the target.
func (m move) checkPods(ctx context.Context, g group) error {
	if again := g.podsOnTarget(); len(again) > 0 && !m.Force {
		const otherwise = "To move its data anyway, add --force"
		if m.Existing == UseExisting {
			inService(again)
		}
		fit, err := m.Fit(ctx, control.FitRequest{Node: m.to.Name, Pods: again})
		if err != nil {
			return fmt.Errorf("cannot tell whether its pods could start on node %s: %w. %s", m.to.Name, err, otherwise)
		}
		if fit.Pod != "" {
			return fmt.Errorf("pod %s could not start on node %s: %s. %s", fit.Pod, m.to.Name, fit.Reason, otherwise)
		}
	}
	return m.checkEvictable(ctx, g.pods)
}

// discardSpare deletes the spare copy of a volume, if it has one, and owner has the claim's. A node that has left the cluster
// keeps its copy.
func (c *command) discardSpare(ctx context.Context, name, owner string) error {
	volume, err := c.API.CoreV1().PersistentVolumes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	spare := volume.Annotations[relocation.SpareCopy]
	if spare == owner || c.node(spare) == nil {
		return nil
	}

	discardErr := c.discard(ctx, name, owner, spare)
	return c.updateVolume(ctx, name, func(now *v1.PersistentVolume) error {
		switch {
		case now.Annotations[relocation.SpareCopy] != spare || relocation.Holder(now) != "": // another command has taken over
			return nil
		case discardErr != nil:
			return discardErr
		}
		delete(now.Annotations, relocation.SpareCopy)
		return nil
	})
}

func (c *command) discard(ctx context.Context, volume, owner, spare string) error {
	// After a restore of an earlier state, the spare copy may be the only one.
	switch state, err := c.ask(ctx, owner, control.InstallVolume, volume); {
	case err != nil:
		return err
	case !state.Exists:
		return fmt.Errorf("node %s lacks the volume's data, of which node %s may have the only copy", owner, spare)
	}
	_, err := c.Node(spare).Transfer(ctx, control.DiscardVolume, control.TransferRequest{Volume: volume}, nil)
	return onNode(spare, err)
}
