package etcd

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/proa-project/proa/internal/sys/pace"
)

// probeTimeout is how long another member may take to respond.
const probeTimeout = 2 * time.Second

var errUnreachable = errors.New("the other servers cannot connect to this one")

// streams counts inbound raft streams. Members keep streams open to every peer that they can reach, so a count of zero
// means that no peer can reach this member.
type streams struct {
	open  atomic.Int64
	conns sync.Map // the TCP connection of each stream, by URL path
}

// count counts each stream from when next accepts it. A member that has taken over another's address rejects dozens of
// requests for that member per second, and these do not show that it is reachable.
func (s *streams) count(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, rafthttp.RaftStreamPrefix) {
			next.ServeHTTP(w, r)
			return
		}

		conn := r.Context().Value(connKey{})
		response := &streamResponse{ResponseWriter: w, onAccept: func() {
			s.open.Add(1)
			s.conns.Store(r.URL.Path, conn)
		}}
		defer func() {
			if response.accepted {
				s.conns.CompareAndDelete(r.URL.Path, conn)
				s.open.Add(-1)
			}
		}()
		next.ServeHTTP(response, r)
	})
}

// streamResponse calls onAccept when etcd accepts a stream, which it does with an explicit status 200.
type streamResponse struct {
	http.ResponseWriter
	onAccept func()
	accepted bool
}

var _ http.Flusher = (*streamResponse)(nil) // etcd panics without it

func (w *streamResponse) WriteHeader(status int) {
	if status == http.StatusOK && !w.accepted {
		w.accepted = true
		w.onAccept()
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *streamResponse) Flush() { w.ResponseWriter.(http.Flusher).Flush() }

// await returns nil as soon as a stream is open, and errUnreachable after the timeout.
func (s *streams) await(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errUnreachable)
	defer cancel()
	opened := func(context.Context) (bool, error) { return s.open.Load() != 0, nil }
	if wait.PollUntilContextCancel(ctx, leaderRetryInterval, true, opened) != nil {
		return context.Cause(ctx)
	}
	return nil
}

// Responds reports whether a member responds at one of the URLs.
func (p *Peers) Responds(ctx context.Context, urls []string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	transport := &http.Transport{TLSClientConfig: p.clientTLS(), DisableKeepAlives: true}
	return slices.ContainsFunc(urls, func(url string) bool {
		_, err := clusterVersion(ctx, transport, url)
		return err == nil
	})
}

// MemberState is this member's view of a cluster member.
type MemberState struct {
	Name                       string
	Reachable, Leader, Learner bool
}

// MemberStates probes the members that have started, and returns them sorted by name. It returns nil for external etcd.
func (s *Store) MemberStates(ctx context.Context) []MemberState {
	if s.member == nil {
		return nil
	}
	members := s.member.Cluster().Members()
	states := make([]MemberState, len(members))
	var probes sync.WaitGroup
	for i, m := range members {
		probes.Go(func() {
			reachable := m.ID == s.member.MemberID() || s.peers.Responds(ctx, m.PeerURLs)
			states[i] = MemberState{Name: m.Name, Reachable: reachable, Leader: m.ID == s.member.Leader(), Learner: m.IsLearner}
		})
	}
	probes.Wait()
	slices.SortFunc(states, func(a, b MemberState) int { return strings.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(states, func(m MemberState) bool { return m.Name == "" })
}

// moveTimeout is how long this member waits for a peer to connect before it assumes that its address has changed.
const moveTimeout = 3 * time.Second

// PeerURLs returns the registered peer URLs of this member and of the other members. The second result is empty for a
// single-member cluster and for external etcd.
func (s *Store) PeerURLs() (own string, others []string) {
	if s.member == nil {
		return "", nil
	}
	for _, m := range s.member.Cluster().Members() {
		if m.ID == s.member.MemberID() {
			own = m.PeerURLs[0]
		} else {
			others = append(others, m.PeerURLs...)
		}
	}
	return own, others
}

// HasVotingPeers reports whether another member counts toward the quorum. It is false for external etcd.
func (s *Store) HasVotingPeers() bool {
	if s.member == nil {
		return false
	}
	for _, m := range s.member.Cluster().Members() {
		if !m.IsLearner && m.ID != s.member.MemberID() {
			return true
		}
	}
	return false
}

// PeerPort returns the port at which other members connect, or 0 if they cannot.
func (s *Store) PeerPort() uint16 { return uint16(s.peerPort.Load()) }

// HasInboundPeers reports whether another member has a raft stream open to this member's peer URL.
func (s *Store) HasInboundPeers() bool { return s.streams.open.Load() > 0 }

// MoveIfUnreachable changes this member's peer URL if no peer connects within moveTimeout, and a peer reaches it at the
// given address or its translation. It returns the new URL, or "". If a peer does connect, the current URL is kept
// whatever it is, because the host may be behind NAT.
func (s *Store) MoveIfUnreachable(ctx context.Context, to Address) (moved string, err error) {
	if s.isLearner() || !errors.Is(s.streams.await(ctx, moveTimeout), errUnreachable) || s.member.Leader() == 0 {
		return "", nil
	}
	registered, others := s.PeerURLs()
	// If this host has taken over another member's address, this process would be its own witness.
	others = slices.DeleteFunc(others, func(url string) bool { return url == "https://"+to.String() })
	reached := s.testAddress(ctx, others, to)
	url := "https://" + reached.String()
	if !reached.IsValid() || url == registered {
		return "", nil
	}

	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	if err := s.vacate(ctx, reached); err != nil {
		return "", err
	}
	if _, err := s.client.MemberUpdate(ctx, uint64(s.member.MemberID()), []string{url}); err != nil {
		return "", err
	}
	return url, nil
}

// vacate takes an address at which this member was reached away from the member that had it before, because etcd rejects
// duplicate peer URLs. That member gets port 0, at which nothing responds, until it registers its new address.
func (s *Store) vacate(ctx context.Context, addr netip.AddrPort) error {
	for _, m := range s.member.Cluster().Members() {
		if m.ID != s.member.MemberID() && slices.Contains(m.PeerURLs, "https://"+addr.String()) {
			if s.leads() { // see yieldWhileUnreachable
				return errors.New("another member has this address, and this one has yet to hand over the leadership")
			}
			unreachable := "https://" + netip.AddrPortFrom(addr.Addr(), 0).String()
			_, err := s.client.MemberUpdate(ctx, uint64(m.ID), []string{unreachable})
			return err
		}
	}
	return nil
}

// testAddress returns the address at which one of the other members reaches this one, or the zero value.
func (s *Store) testAddress(ctx context.Context, others []string, own Address) netip.AddrPort {
	for _, other := range others {
		if reached, err := s.peers.callBack(ctx, other, s.witness.process, own); err == nil {
			return reached
		}
	}
	return netip.AddrPort{}
}

// yieldTimeout is how long a member may lead while no peer connects to it. It is shorter than moveTimeout, so that the
// member has yielded before it changes any peer URL.
const yieldTimeout = 2 * time.Second

// yieldWhileUnreachable hands the leadership to a connected peer whenever no peer can reach this member, until ctx is
// cancelled. Two members with outdated addresses cannot reach each other, so neither must lead: the other would never
// receive the log that has the new addresses.
func (s *Store) yieldWhileUnreachable(ctx context.Context) {
	for pace.Sleep(ctx, yieldTimeout/4) {
		if s.leads() && s.HasVotingPeers() && errors.Is(s.streams.await(ctx, yieldTimeout), errUnreachable) {
			_ = s.member.TryTransferLeadershipOnShutdown() // it is repeated
		}
	}
}

func (s *Store) leads() bool { return s.member.Leader() == s.member.MemberID() }
