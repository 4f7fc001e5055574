package builtin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/runtime/cri"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/syscallwatch"
	"github.com/proa-project/proa/internal/sys/diskspace"
)

// Config configures the runtime.
type Config struct {
	Layout       layout.Layout
	Images       images.Config
	RuntimesFile string // path of the file that defines the runtime handlers
	// DeviceOwnership is cri.Config's field.
	DeviceOwnership bool
	// Binaries returns the directory of the proa-keeper and pause binaries.
	Binaries func(layout.Layout) (string, error)
	Progress func(stage string)
	Syscalls *syscallwatch.Watcher    // optional
	Reserve  func() diskspace.Reserve // optional; cri.Config's field
	Log      *slog.Logger
}

// Runtime holds the parts of the container runtime. The zero value is an unopened runtime, on which Close does
// nothing. Only KeeperPID, LostFiles and Service may be called concurrently with Open and Serve.
type Runtime struct {
	Images  *images.Store // set by Open
	Machine cri.Machine   // optional; the caller sets it before Serve
	// NodeSocket is an optional second CRI socket, for the node's pods. The caller sets it before Serve. It is read-only
	// with a Machine, whose pods could otherwise create containers with the host's files.
	NodeSocket string
	// Adopt is optional. Serve calls it for each running pod with its own network, before Network.Recover.
	Adopt func(sandboxID, netNS string)

	cfg       Config
	keeper    *keeper.Client
	keeperPID atomic.Int64
	service   atomic.Pointer[cri.Service]
	scans     singleflight.Group
	lostFiles atomic.Value // []LostFiles, from the last scan
}

// Open concurrently starts the keeper (container supervisor) and opens the image store. The caller must call Close even
// if Open fails.
func (r *Runtime) Open(ctx context.Context, c Config) error {
	r.cfg = c
	var g errgroup.Group
	g.Go(func() error { return r.openKeeper(ctx) })
	g.Go(func() error { return r.openImages(ctx) })
	return g.Wait()
}

func (r *Runtime) openKeeper(ctx context.Context) error {
	dir, err := r.cfg.Binaries(r.cfg.Layout)
	if err != nil {
		return err
	}
	if r.keeper, err = openKeeper(ctx, r.cfg.Layout, dir); err != nil {
		return err
	}
	v, err := r.keeper.Version(ctx)
	if err != nil {
		return fmt.Errorf("keeper: %w", err)
	}
	r.keeperPID.Store(int64(v.PID))
	return nil
}

func (r *Runtime) openImages(ctx context.Context) (err error) {
	r.Images, err = images.Open(ctx, r.cfg.Images)
	if err != nil {
		return err
	}
	if err := r.Images.Follow(ctx); err != nil && ctx.Err() == nil {
		r.cfg.Log.Warn("Failed to get the server's imported images", "err", err)
	}
	err = r.Images.ImportDir(ctx, r.cfg.Layout.ImageArchives(), func(name string) { r.cfg.Progress("Importing images from " + name) })
	if err != nil && ctx.Err() == nil {
		r.cfg.Log.Warn("Failed to import images from an archive", "err", err)
	}
	return ctx.Err()
}

// Network is the network to which the runtime attaches pods.
type Network interface {
	cri.Network
	// Recover cleans up after the previous run. Serve calls it in the background once the CRI service exists.
	Recover(context.Context)
}

// Serve starts the CRI service and the image store's API, each on its own socket, and returns the CRI image service. The
// last argument is an optional callback that runs once CRI clients can connect.
func (r *Runtime) Serve(ctx context.Context, components *errgroup.Group, network Network, listening func()) (*images.CRIServer, error) {
	handlers, err := config.RuntimeHandlers(r.cfg.RuntimesFile)
	if err != nil {
		return nil, err
	}
	libcontainer, err := config.LibcontainerOnly(r.cfg.RuntimesFile)
	if err != nil {
		return nil, err
	}
	service, err := cri.New(ctx, cri.Config{
		Keeper: r.keeper, Images: imageAdapter{Store: r.Images}, Network: network, Machine: r.Machine,
		StateDir: r.cfg.Layout.Transient(), RunDir: criRunDir(r.cfg.Layout),
		ContainersDir: filepath.Join(r.cfg.Layout.Run, "containers"),
		LayersDir:     r.Images.ContainersDir(), Handlers: handlers, Libcontainer: libcontainer, Syscalls: r.cfg.Syscalls,
		CgroupParent: r.cfg.Layout.Cgroup() + "/cri", Version: version.Proa, Log: r.cfg.Log, Installed: installedHandlers(r.cfg.Log),
		DeviceOwnership: r.cfg.DeviceOwnership, Reserve: r.cfg.Reserve,
	})
	if err != nil {
		return nil, err
	}
	if r.Adopt != nil {
		for sandboxID, netNS := range service.NetworkNamespaces() {
			r.Adopt(sandboxID, netNS)
		}
	}
	r.service.Store(service)
	components.Go(func() error { network.Recover(ctx); return nil })
	store := images.NewCRIServer(r.Images)
	components.Go(func() error { return service.Serve(ctx, r.cfg.Layout.CRI(), store, listening) })
	if r.NodeSocket != "" && r.Machine != nil {
		components.Go(func() error { return service.ServeReadOnly(ctx, r.NodeSocket, store) })
	} else if r.NodeSocket != "" {
		components.Go(func() error { return service.Serve(ctx, r.NodeSocket, store, nil) })
	}
	components.Go(func() error { return images.Serve(ctx, r.Images, r.cfg.Layout.ImagesSocket()) })
	return store, nil
}

// SuperviseKeeper restarts the keeper (container supervisor) whenever it exits, until ctx is cancelled.
func (r *Runtime) SuperviseKeeper(ctx context.Context) error {
	dir, err := r.cfg.Binaries(r.cfg.Layout)
	if err != nil {
		return err
	}
	superviseKeeper(ctx, r.cfg.Layout, dir, func(pid int) { r.keeperPID.Store(int64(pid)) }, r.cfg.Log)
	return nil
}

// Close closes the parts that were opened. The containers and their supervisor, proa-keeper, keep running.
func (r *Runtime) Close() error {
	var failed []error
	if service := r.Service(); service != nil {
		failed = append(failed, service.Close())
	}
	if r.Images != nil {
		failed = append(failed, r.Images.Close())
	}
	if r.keeper != nil {
		failed = append(failed, r.keeper.Close())
	}
	return errors.Join(failed...)
}

// Service returns the CRI service, or nil before Serve has created it.
func (r *Runtime) Service() *cri.Service { return r.service.Load() }

// KeeperPID returns the PID of the current keeper (container supervisor), or 0 before it has started.
func (r *Runtime) KeeperPID() int { return int(r.keeperPID.Load()) }

// PullProgress describes the running pull of an image, if there is one.
func (r *Runtime) PullProgress(image string) (text string, pulling bool) {
	if progress, ok := r.Images.PullProgress(image); ok {
		return progress.String(), true
	}
	return "", false
}
