package transfer

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/volumelink"
	"github.com/proa-project/proa/internal/userdata/delta"
	"github.com/proa-project/proa/internal/userdata/entry"
	"github.com/proa-project/proa/internal/userdata/scanner"
)

// stagedCopy is a volume that a session receives.
type stagedCopy struct {
	passes
	request  control.TransferRequest // that has staged it
	replica  delta.Replica
	neighbor *delta.Source // the source, if that is on this host
	// complete is set while the latest delta is a last one, or once the command has written the copy.
	complete bool
	// sealed is set once the copy is verified. Nothing may change it afterwards.
	sealed bool
}

func (s *stagedCopy) close() {
	if s.neighbor != nil {
		s.neighbor.Close()
	}
}

// minPermit is the length of the result of rand.Text.
const minPermit = 26

// stage describes the volume, and creates an empty copy. It fails unless what the source has offered fits.
func (n *Node) stage(ctx context.Context, c *running, r control.TransferRequest) (state control.TransferState, _ error) {
	err := n.during(ctx, r.Session, func(ctx context.Context, s *session) (err error) {
		if state, err = n.describe(ctx, c, r.Volume); err != nil {
			return err
		}
		staged := &stagedCopy{request: r}
		staged.replica = delta.Replica{Reserve: c.Reserve(), FS: c.FS, Progress: func(size int64) { s.received.Add(size) }}
		staged.replica.Uncached = !r.Offer.Exists // the pods of a move wait for their data, and keep a warm cache
		staged.replica.Applied = func(last bool) { staged.complete = last }
		if err := add(s, s.copies, r.Volume, staged); err != nil {
			return err
		}

		return staged.run(func() (err error) {
			if staged.replica.Dir, err = c.makeStaged(relocation.Staged{Holder: r.Session, Volume: r.Volume}, r.Offer.Bytes); err != nil {
				return err
			}
			if len(r.Peer.Permit) >= minPermit {
				n.permits.Store(r.Peer.Permit, staged)
			}
			state.Access = delta.Access(staged.replica.Dir)
			state.Reserve = control.DiskReserve(staged.replica.Reserve)
			staged.neighbor, err = c.openNeighbor(r)
			state.CanPull = staged.neighbor != nil
			return err
		})
	})
	return state, err
}

// openNeighbor returns the source of a copy if this node can read it, and otherwise nil. No request names a path.
func (c *running) openNeighbor(r control.TransferRequest) (*delta.Source, error) {
	if r.Offer.Identity == "" {
		return nil, nil
	}
	storage := c.Neighbor(r.Peer.Node)
	if storage == "" {
		return nil, nil
	}
	dir, err := volumelink.Resolve(filepath.Join(storage, r.Volume))
	if found, _ := identityOf(dir); err != nil || found != r.Offer.Identity {
		return nil, nil
	}
	return delta.NewSource(dir)
}

// fill runs an operation on a staged copy.
func (n *Node) fill(
	ctx context.Context, r control.TransferRequest, do func(context.Context, *stagedCopy) (scanner.Stats, error),
) (state control.TransferState, _ error) {
	err := n.during(ctx, r.Session, func(ctx context.Context, s *session) error {
		staged, err := lookUp(s, s.copies, r.Volume)
		if err != nil {
			return err
		}
		return staged.run(func() error {
			if staged.sealed {
				return errEnded
			}
			stats, err := do(ctx, staged)
			state = control.TransferState{Bytes: s.received.Load(), Read: stats.Read, Dirty: stats.Dirty}
			return err
		})
	})
	return state, err
}

func (s *stagedCopy) pull(ctx context.Context, last bool) (scanner.Stats, error) {
	if s.neighbor == nil {
		return scanner.Stats{}, errors.New("the source is not on this host")
	}
	return s.neighbor.CopyTo(ctx, s.replica, last, s.request.Offer.InUse)
}

func (n *Node) receive(ctx context.Context, r control.TransferRequest, body io.Reader) (control.TransferState, error) {
	return n.fill(ctx, r, func(ctx context.Context, s *stagedCopy) (scanner.Stats, error) {
		return s.replica.Apply(entry.Cancellable(ctx, body))
	})
}

func (n *Node) complete(ctx context.Context, r control.TransferRequest) (control.TransferState, error) {
	return n.fill(ctx, r, func(_ context.Context, s *stagedCopy) (scanner.Stats, error) {
		s.complete = true
		return scanner.Stats{}, nil
	})
}

func (n *Node) verify(ctx context.Context, c *running, r control.TransferRequest) (control.TransferState, error) {
	return n.fill(ctx, r, func(ctx context.Context, s *stagedCopy) (scanner.Stats, error) {
		if !s.complete {
			return scanner.Stats{}, errors.New("the copy is incomplete: it lacks the last changes")
		}
		s.sealed = true
		return scanner.Stats{}, n.sealFenced(ctx, c, relocation.Staged{Holder: r.Session, Volume: r.Volume})
	})
}

func (n *Node) sealFenced(ctx context.Context, c *running, staged relocation.Staged) error {
	unlock, err := n.volumes.Lock(ctx, staged.Volume)
	if err != nil {
		return err
	}
	defer unlock()

	volume, err := c.readVolume(ctx, staged.Volume)
	if err != nil {
		return err
	}
	if err := c.checkFenced(volume, staged.Holder); err != nil {
		return err
	}
	if err := c.settleVolume(ctx, volume); err != nil {
		return err
	}
	return c.seal(volume, staged)
}

// Deliver receives a delta for the copy that has the permit. With a nil delta, it only checks the permit.
func (n *Node) Deliver(ctx context.Context, permit string, body io.Reader) (control.TransferState, error) {
	found, isValid := n.permits.Load(permit)
	switch {
	case !isValid:
		return control.TransferState{}, control.ErrNoPermit
	case body == nil:
		return control.TransferState{}, nil
	}
	return n.receive(ctx, found.(*stagedCopy).request, body)
}

// makeStaged returns an empty directory for a copy, on the disk for new volumes, which must have room for size bytes.
func (c *running) makeStaged(staged relocation.Staged, size int64) (dir string, err error) {
	storage := c.Layout.Storage()
	if err := c.makeStagingDir(staged); err != nil {
		return "", err
	}

	dir = staged.Path(storage)
	if c.VolumesDir != "" {
		if err := volumelink.CheckMounted(c.VolumesDir, storage); err != nil {
			return "", err
		}
		if dir, err = volumelink.Make(c.VolumesDir, dir, c.path(staged.Volume)); err != nil {
			return "", err
		}
	}
	if err := c.FS.Mkdir(dir); err != nil {
		return "", err
	}
	for _, parent := range []string{filepath.Dir(dir), storage} {
		if err := c.FS.SyncDir(parent); err != nil {
			return "", err
		}
	}

	file, err := os.Open(dir)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return dir, c.Reserve().On(file).Check(size)
}

func (c *running) makeStagingDir(staged relocation.Staged) error {
	if err := beneath.MakePrivate(c.Layout.Storage()); err != nil {
		return err
	}
	return c.FS.Mkdir(staged.Dir(c.Layout.Storage()))
}
