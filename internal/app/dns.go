package app

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"

	"github.com/proa-project/proa/internal/cluster/isolation/enclave"
	"github.com/proa-project/proa/internal/cluster/server/binaries"
	"github.com/proa-project/proa/internal/cluster/server/standby"
	"github.com/proa-project/proa/internal/cluster/state/nodenames"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/network/dns"
	"github.com/proa-project/proa/internal/network/floating"
	"github.com/proa-project/proa/internal/sys/logfile"
	"github.com/proa-project/proa/internal/sys/memory"
)

// inheritDNS starts to fetch the standby's sockets. It does not wait, because the standby may still be starting.
func (s *system) inheritDNS(ctx context.Context) {
	s.dnsSockets = sync.OnceValue(func() *standby.Sockets { return standby.Inherit(ctx, s.layout, s.log) })
	go s.dnsSockets()
}

// guardDNS provides for a standby until ctx is cancelled.
func (s *system) guardDNS(ctx context.Context) {
	if p := s.config.Plan; p.Lifetime == plan.Ephemeral && p.Caller != 0 { // the cluster is deleted when this server returns
		s.dnsSockets().Retire()
	}
	s.dnsSockets().Guard(ctx, func() (string, error) { return binaries.Pause(s.layout) })
}

// IsStandby reports whether the arguments of this process are those of a DNS standby.
func IsStandby(args []string) bool { return args[0] == standby.Name }

// RunStandby serves a node's DNS and keeps its floating IP while its server is down, and returns the exit code.
func RunStandby(args []string) int {
	process, err := standby.Parse(args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	var output io.Writer = os.Stderr
	if file, err := logfile.Open(process.Layout.ServerLog(), true); err == nil { // DNS matters more than its log
		output = file
	}
	log := slog.New(slog.NewTextHandler(output, nil)).With("process", standby.Name)

	err = process.Run(log, func(ctx context.Context, sockets *standby.Sockets) error {
		go floating.RunStandby(ctx, process.Layout, log)
		return serveStandby(ctx, process.Layout, sockets, log)
	})
	if err != nil {
		log.Error("DNS does not respond until proa has started", "err", err)
		return 1
	}
	return 0
}

func serveStandby(ctx context.Context, l layout.Layout, sockets *standby.Sockets, log *slog.Logger) error {
	snapshot, err := dns.ReadSnapshot(l.DNSSnapshot())
	if err != nil {
		return err
	}

	own, err := enclave.Current(l)
	if err != nil {
		return err
	}
	if own != nil { // it lasts until the process exits, so that the last queries are forwarded too
		go own.RelayResolvers(context.WithoutCancel(ctx), sockets.Listen, log)
	}
	go func() { _ = memory.Reclaim(ctx) }() // only an optimization

	log.Info("DNS responds from the last known state until proa has started")
	lookup := hostName{own, snapshot.Addrs}.lookup(nodenames.LookupFor(l.Run, snapshot.ClusterRanges))
	return dns.Standby{Snapshot: snapshot, Sockets: sockets, NodeAddrs: lookup, Log: log}.Run(ctx)
}
