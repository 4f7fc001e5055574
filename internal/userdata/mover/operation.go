package mover

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/sys/pace"
)

// operation fills and commits the copies of one cutover. Its context ends as soon as one of its sessions is lost.
type operation struct {
	*command
	id         string // of its sessions, and the holder of its fences
	ctx        context.Context
	fail       context.CancelCauseFunc
	background sync.WaitGroup
	// received has an entry for each node with a session: the number of bytes that it has received.
	received map[string]*atomic.Int64

	// silent are the nodes that examine does not ask again, because each request would take its whole timeout.
	silent []string
	// declaresOff means that the user has declared the hosts of all silent nodes to be off.
	declaresOff bool
	warned      sync.Map // the nodes that warnOff has named
}

func (c *command) newOperation(ctx context.Context) *operation {
	o := &operation{command: c, id: rand.Text(), received: map[string]*atomic.Int64{}}
	o.ctx, o.fail = context.WithCancelCause(ctx)
	return o
}

// end closes the sessions, whose nodes then delete the copies that were not committed.
func (o *operation) end() {
	o.fail(nil)
	o.background.Wait()
}

// explain replaces an error with the reason why the operation was cancelled, if it was.
func (o *operation) explain(err error) error {
	if cause := context.Cause(o.ctx); err != nil && cause != nil {
		return cause
	}
	return err
}

// open begins a session on a node, unless there is one.
func (o *operation) open(node string) error {
	if o.received[node] != nil {
		return nil
	}
	follow, err := o.Node(node).OpenTransfers(o.ctx, o.id)
	if err != nil {
		return onNode(node, err)
	}

	received := new(atomic.Int64)
	o.received[node] = received
	o.background.Go(func() {
		err := follow(func(state control.TransferState) { received.Store(state.Bytes) })
		o.fail(fmt.Errorf("node %s has stopped responding (%w): repeat the command when it is back", node, err))
	})
	return nil
}

// do runs an operation of the session on a node.
func (o *operation) do(node string, op control.TransferOp, request control.TransferRequest) (control.TransferState, error) {
	request.Session = o.id
	state, err := o.Node(node).Transfer(o.ctx, op, request, nil)
	return state, onNode(node, err)
}

// newCopy is the future data of a claim.
type newCopy struct {
	claim  string               // NAMESPACE/NAME
	volume *v1.PersistentVolume // as it was when the operation began
	// from is the node on which pods may use the claim's copy, or "" if that is lost, or the claim has none.
	from string
	to   *v1.Node
	// off are the nodes that may have pods of the claim, but whose hosts are declared to be off.
	off []string
	// keepsOld is a node that keeps the data that the claim had, and not as a spare copy.
	keepsOld string
	// annotations are set when the copy becomes the claim's, as in relocation.Plan.
	annotations map[string]string

	offer  control.TransferState // of the source of a move
	target control.TransferState // the volume's directory on the target, before the cutover
	// permit is for the staged copy. There is none if the copy is the target's existing directory.
	permit string
	route  route
}

func (c *newCopy) isStaged() bool { return c.permit != "" }

// stage creates the copy on its target.
func (o *operation) stage(c *newCopy) (err error) {
	if err := o.open(c.to.Name); err != nil {
		return err
	}
	c.permit = rand.Text()
	request := control.TransferRequest{Volume: c.volume.Name, Offer: c.offer, Peer: control.Peer{Node: c.from, Permit: c.permit}}
	c.target, err = o.do(c.to.Name, control.StageVolume, request)
	return err
}

// progressInterval is the time between two reports of a copy's progress.
const progressInterval = 2 * time.Second

// withProgress reports what a copy's target receives while fill runs. total is the expected size, or 0.
func (o *operation) withProgress(c *newCopy, total int64, fill func() (control.TransferState, error)) (control.TransferState, error) {
	received := o.received[c.to.Name]
	before := received.Load()
	stop := o.reportProgress(c, total, func() int64 { return received.Load() - before })
	state, err := fill()
	stop()
	received.Store(state.Bytes)
	return state, err
}

// reportProgress reports the number of bytes that copied returns, until stop is called.
func (o *operation) reportProgress(c *newCopy, total int64, copied func() int64) (stop func()) {
	ctx, cancel := context.WithCancel(o.ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for pace.Sleep(ctx, progressInterval) {
			if total > 0 {
				o.Notify.Stagef("%s: %s of %s copied", c.claim, bytesText(min(copied(), total)), bytesText(total))
			} else {
				o.Notify.Stagef("%s: %s copied", c.claim, bytesText(copied()))
			}
		}
	})
	return func() {
		cancel()
		reporter.Wait()
	}
}

func bytesText(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }
