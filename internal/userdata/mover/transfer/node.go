package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/blocking"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/volumelink"
	"github.com/proa-project/proa/internal/userdata/disk"
	"github.com/proa-project/proa/internal/userdata/scanner"
)

// Config describes a running node.
type Config struct {
	Name       string
	Layout     layout.Layout
	VolumesDir string
	// Client may list PersistentVolumes and Nodes.
	Client kubernetes.Interface
	// InUse reports whether a pod on this node has the volume, even one that is gone from the API.
	InUse   func(volume string) (bool, error)
	Reserve func() diskspace.Reserve
	// Neighbor returns the storage directory of another node of the cluster on this host, or "".
	Neighbor func(node string) string
	Deliver  control.Deliver
	FS       disk.FS
	Log      *slog.Logger
}

// Node serves transfers once Start has been called. The zero value is ready for that.
type Node struct {
	config   atomic.Pointer[running]
	volumes  blocking.Locks[string] // held while a volume's own directory is examined or changed
	sessions sync.Map               // by ID
	permits  sync.Map               // the staged copies, by their permits
}

// running is a Config with the state that belongs to it.
type running struct {
	Config
	// leftovers wakes the loop that settles staged copies.
	leftovers chan struct{}
	// watches has a *watch by the name of a volume, whose lock guards it.
	watches sync.Map

	// setAsideDir is where the last batch of directories, setAsideBy, has gone. mu guards both.
	mu                      blocking.Locks[struct{}]
	setAsideDir, setAsideBy string
}

var _ control.Transfers = (*Node)(nil)

// Start makes the node serve requests. The caller must call the result, which settles the staged copies that sessions and
// earlier processes leave, until its context is cancelled.
func (n *Node) Start(c Config) (run func(context.Context)) {
	r := &running{Config: c, leftovers: make(chan struct{}, 1)}
	n.config.Store(r)
	return func(ctx context.Context) { n.settleLeftovers(ctx, r) }
}

var errStarting = errors.New("it is still starting")

// Transfer runs one of the operations that the package's documentation lists.
func (n *Node) Transfer(
	ctx context.Context, op control.TransferOp, r control.TransferRequest, body io.Reader,
) (state control.TransferState, _ error) {
	c := n.config.Load()
	if c == nil {
		return state, errStarting
	}
	// A volume's name is a single path component that no staging directory has.
	if problems := validation.IsDNS1123Subdomain(r.Volume); len(problems) > 0 {
		return state, fmt.Errorf("%q is not the name of a volume", r.Volume)
	}

	switch op {
	case control.DescribeVolume:
		return n.describe(ctx, c, r.Volume)
	case control.InspectVolume:
		return n.inspect(ctx, c, r.Volume)
	case control.OfferVolume:
		return n.offer(ctx, c, r)
	case control.StageVolume:
		return n.stage(ctx, c, r)
	case control.ProbePeer:
		return c.Deliver(ctx, r.Peer, nil)
	case control.PushVolume:
		return n.push(ctx, c, r)
	case control.PullVolume:
		return n.fill(ctx, r, func(ctx context.Context, s *stagedCopy) (scanner.Stats, error) { return s.pull(ctx, r.Last) })
	case control.ReceiveVolume:
		return n.receive(ctx, r, body)
	case control.CompleteVolume:
		return n.complete(ctx, r)
	case control.VerifyVolume:
		return n.verify(ctx, c, r)
	case control.InstallVolume:
		return n.install(ctx, c, r.Volume)
	case control.DiscardVolume:
		return state, n.discard(ctx, c, r.Volume)
	}
	return state, fmt.Errorf("unknown operation %q", op)
}

// describe reports the path of a volume, whether that exists, and whether a pod uses it.
func (n *Node) describe(ctx context.Context, c *running, volume string) (state control.TransferState, _ error) {
	unlock, err := n.volumes.Lock(ctx, volume)
	if err != nil {
		return state, err
	}
	defer unlock()

	state.Path = c.path(volume)
	dir, err := volumelink.Resolve(state.Path) // it fails if the volume is on a disk that is not mounted
	if err != nil {
		return state, err
	}
	if state.Identity, err = identityOf(dir); fspath.IgnoreNotExist(err) != nil {
		return state, err
	}
	state.Exists = err == nil
	state.InUse, err = c.InUse(volume)
	return state, err
}

// inspect is like install, and adds when the volume's files were last changed.
func (n *Node) inspect(ctx context.Context, c *running, volume string) (control.TransferState, error) {
	state, err := n.install(ctx, c, volume)
	if err != nil || !state.Exists {
		return state, err
	}
	dir, err := volumelink.Resolve(state.Path)
	if err != nil {
		return state, err
	}

	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		// The time only informs the user. A pod chooses it, and JSON has no encoding for some.
		if info, err := os.Lstat(path); err == nil && info.ModTime().After(state.Modified) && info.ModTime().Year() < 9999 {
			state.Modified = info.ModTime()
		}
		return ctx.Err()
	})
	return state, err
}

// identityOf returns what only one directory has, among all that exist on any host.
func identityOf(dir string) (string, error) {
	var stat unix.Stat_t
	if err := unix.Lstat(dir, &stat); err != nil {
		return "", &fs.PathError{Op: "stat", Path: dir, Err: err}
	}
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // Config.Neighbor tells hosts apart too
	return fmt.Sprintf("%s/%d/%d", bytes.TrimSpace(boot), stat.Dev, stat.Ino), nil
}

func (c *running) path(volume string) string { return filepath.Join(c.Layout.Storage(), volume) }
