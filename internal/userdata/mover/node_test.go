package mover_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/mover"
	"github.com/proa-project/proa/internal/userdata/mover/transfer"
)

type node struct {
	name    string
	layout  layout.Layout
	mounted []string // the volumes of its pod, which outlives its process; the API's mutex guards it

	isOff     atomic.Bool // its host
	process   *datatest.Process
	transfers *transfer.Node
}

func (n *node) path(volume string) string { return filepath.Join(n.layout.Storage(), volume) }

func (c *cluster) start(n *node) {
	p := c.trial.Start(c.Context(), n.name)
	n.process = p
	n.transfers = new(transfer.Node)
	run := n.transfers.Start(transfer.Config{
		Name: n.name, Layout: n.layout, Client: c.client(p), FS: p.FS(), Deliver: c.deliverFrom(p), Log: slog.New(slog.DiscardHandler),
		Reserve: func() diskspace.Reserve { return diskspace.Reserve{} },
		InUse: func(volume string) (bool, error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			return slices.Contains(n.mounted, volume), nil
		},
		Neighbor: func(name string) string {
			if c.network != oneHost {
				return ""
			}
			return c.nodes[name].layout.Storage()
		},
	})
	c.background.Go(func() { run(p.Context) })
}

// connection leads from a process to a node. Each request is a step, and ends when either of them is killed.
type connection struct {
	from *datatest.Process
	to   *node
}

var errDown = errors.New("the node is down")

// served returns the context in which the node handles a request.
func (c connection) served(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(c.to.process.Context, cancel)
	return ctx
}

func request[T any](ctx context.Context, c connection, step string, do func(context.Context) (T, error)) (T, error) {
	return datatest.Request(ctx, c.from, step+" on "+c.to.name, func() (result T, err error) {
		if c.to.isOff.Load() {
			return result, errDown
		}
		if !c.to.process.IsKilled() {
			result, err = do(c.served(ctx))
		}
		if c.to.process.IsKilled() {
			return *new(T), errDown
		}
		return result, err
	})
}

func (c connection) OpenTransfers(ctx context.Context, session string) (func(func(control.TransferState)) error, error) {
	ctx, disconnect := context.WithCancel(ctx)
	wait, err := request(ctx, c, "open", func(ctx context.Context) (func(func(control.TransferState)) error, error) {
		follow, err := c.to.transfers.OpenTransfers(ctx, session)
		if err != nil {
			return nil, err
		}
		go func() { _ = follow(func(control.TransferState) {}) }() // the node does so even if its response is lost
		return func(func(control.TransferState)) error {
			defer disconnect()
			<-ctx.Done()
			return errDown
		}, nil
	})
	if err != nil {
		disconnect()
	}
	return wait, err
}

func (c connection) Transfer(
	ctx context.Context, op control.TransferOp, r control.TransferRequest, delta io.Reader,
) (control.TransferState, error) {
	return request(ctx, c, string(op)+" "+r.Volume, func(ctx context.Context) (control.TransferState, error) {
		state, err := c.to.transfers.Transfer(ctx, op, r, delta)
		if err != nil {
			return state, control.TransferError(err.Error())
		}
		return state, nil
	})
}

func (c connection) SendVolume(ctx context.Context, r control.TransferRequest, delta io.Writer) error {
	_, err := request(ctx, c, "send "+r.Volume, func(ctx context.Context) (any, error) {
		return nil, c.to.transfers.SendVolume(ctx, r, delta)
	})
	return err
}

func (c *cluster) deliverFrom(p *datatest.Process) control.Deliver {
	return func(ctx context.Context, to control.Peer, delta io.Reader) (control.TransferState, error) {
		if c.network == firewall {
			return control.TransferState{}, errors.New("connection refused")
		}
		target := c.nodes[to.Node]
		return request(ctx, connection{p, target}, "deliver", func(ctx context.Context) (control.TransferState, error) {
			return target.transfers.Deliver(ctx, to.Permit, delta)
		})
	}
}

// command starts a command.
func (c *cluster) command() (*datatest.Process, mover.Cluster) {
	p := c.trial.Start(c.Context(), "command")
	client := c.client(p)
	return p, mover.Cluster{
		API: client, Deliver: c.deliverFrom(p), FS: p.FS(), Existing: c.existing,
		Node:     func(name string) control.Transfers { return connection{p, c.nodes[name]} },
		IsOnHost: func(string) bool { return c.network == oneHost },
		Fit:      func(context.Context, control.FitRequest) (control.Fit, error) { return control.Fit{Known: true}, nil },
		Evict: func(ctx context.Context, e *policyv1.Eviction) error {
			_, err := datatest.Request(ctx, p, "evict", func() (any, error) { return nil, c.evict(e) })
			return err
		},
	}
}

func (c *cluster) evict(e *policyv1.Eviction) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if pod := get[v1.Pod](c.api, podKey); pod != nil && pod.UID == *e.DeleteOptions.Preconditions.UID && e.DeleteOptions.DryRun == nil {
		pod.DeletionTimestamp = new(metav1.Now())
		c.put("pods", pod, false)
	}
	return nil
}
