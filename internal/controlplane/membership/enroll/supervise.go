package enroll

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"time"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership/etcdmember"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/sys/hostaddr"
)

// superviseInterval is how often a server checks whether the cluster was restored or recovered without it, and whether
// its address has changed.
const superviseInterval = 5 * time.Second

// SuperviseIncarnation periodically probes the other servers until ctx is cancelled, and then returns nil. It returns
// etcd.ErrSuperseded if the cluster was restored or recovered without this server. It also halts any server that runs
// as a separate cluster after a rollback. No probes are sent while complete() reports that all etcd members are alive.
func SuperviseIncarnation(ctx context.Context, l layout.Layout, complete func() bool) error {
	if err := awaitSuperseded(ctx, l, complete); err != nil {
		return fmt.Errorf("%w\n%s", err, etcdmember.RejoinAdvice)
	}
	return nil
}

func awaitSuperseded(ctx context.Context, l layout.Layout, complete func() bool) error {
	for pause(ctx, superviseInterval) {
		if complete() {
			continue
		}
		seen := survey(ctx, l, join.OtherServers(l.Node()))
		if err := checkIncarnation(l, seen); errors.Is(err, etcd.ErrSuperseded) {
			return err
		}
		fenceStrays(ctx, l, seen)
	}
	return nil
}

// FollowAddress keeps this member's etcd peer URL in sync with the host's address until ctx is cancelled.
func FollowAddress(ctx context.Context, nodeIP netip.Addr, store *etcd.Store, log *slog.Logger) {
	for pause(ctx, superviseInterval) {
		UpdateAddress(ctx, nodeIP, store, log)
	}
}

// UpdateAddress updates this member's peer URL if the host's address has changed and the peers cannot reach the old
// one.
func UpdateAddress(ctx context.Context, nodeIP netip.Addr, store *etcd.Store, log *slog.Logger) {
	registered, others := store.PeerURLs()
	if len(others) == 0 {
		return
	}
	addr := nodeIP
	if !addr.IsValid() {
		addr = localAddress(ctx, registered, others)
	}
	current := "https://" + netip.AddrPortFrom(addr, store.PeerPort()).String()
	if !addr.IsValid() || current == registered {
		return
	}
	if moved, err := store.MoveIfUnreachable(ctx, current); err != nil && ctx.Err() == nil {
		log.Warn("Failed to update this server's etcd peer URL", "url", current, "err", err)
	} else if moved {
		log.Info("Updated this server's etcd peer URL", "from", registered, "to", current)
	}
}

// localAddress returns the IP for this member's etcd peer URL. It keeps the IP of the registered URL if the host still
// has that IP. Otherwise it returns the source IP that the host uses to reach the other members.
func localAddress(ctx context.Context, registered string, others []string) netip.Addr {
	if u, err := url.Parse(registered); err == nil {
		if addr, err := netip.ParseAddr(u.Hostname()); err == nil && hostaddr.IsLocal(addr) {
			return addr
		}
	}
	for _, other := range others {
		if _, local, err := join.Addresses(ctx, other); err == nil && !local.IsLoopback() {
			return local
		}
	}
	return netip.Addr{}
}

// pause waits for d, and returns false if ctx is cancelled first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
