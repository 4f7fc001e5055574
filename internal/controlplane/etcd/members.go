package etcd

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// changeInterval is the time between two attempts to change the membership.
	changeInterval = 100 * time.Millisecond
	// memberTimeout bounds one change of the membership.
	memberTimeout = 20 * time.Second
	// noVersion is what etcd says in place of the cluster's version as long as there is none.
	noVersion = "not_decided"
)

// Join makes the embedded member of c, whose directory is empty, a member of the cluster at
// the URL of another server's member. own is the URL by which others reach this one. Join
// returns when the member has all data and a vote. After an error the other members know
// nothing of this one.
func Join(ctx context.Context, c Config, cluster, own string) (*Store, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{cluster}, TLS: c.Peers.clientTLS(), DialTimeout: dialTimeout, Logger: newZapLogger(c.logger())})
	if err != nil {
		return nil, fmt.Errorf("etcd at %s: %w", cluster, err)
	}
	defer client.Close()
	if err := awaitVersion(ctx, c.Peers.clientTLS(), cluster); err != nil {
		return nil, fmt.Errorf("join etcd at %s: %w", cluster, err)
	}
	added, err := addLearner(ctx, client, cluster, own)
	if err != nil {
		return nil, fmt.Errorf("join etcd at %s: %w", cluster, err)
	}
	c.initial = types.URLsMap{}
	for _, m := range added.Members {
		name := fmt.Sprintf("%x", m.ID)
		if m.ID == added.Member.ID {
			name = c.name()
		}
		if c.initial[name], err = types.NewURLs(m.PeerURLs); err != nil {
			return nil, err
		}
	}
	s, err := startEmbedded(ctx, c)
	if err == nil {
		err = promote(ctx, client, added.Member.ID)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), memberTimeout)
		defer cancel()
		_, removed := whenHealthy(ctx, func() (*clientv3.MemberRemoveResponse, error) { return client.MemberRemove(ctx, added.Member.ID) })
		if s != nil {
			removed = errors.Join(removed, s.Close())
		}
		return nil, errors.Join(err, removed)
	}
	return s, nil
}

// awaitVersion waits until the members have agreed on the cluster's version, which may take some seconds after the first start
// of the first one. A new member does not start before.
func awaitVersion(ctx context.Context, peers *tls.Config, cluster string) error {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	transport := &http.Transport{TLSClientConfig: peers}
	defer transport.CloseIdleConnections()
	for {
		agreed, err := clusterVersion(ctx, transport, cluster)
		if err != nil || agreed {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.New("its members have not agreed on a version")
		case <-time.After(changeInterval):
		}
	}
}

// clusterVersion reports whether a member says that the cluster has a version.
func clusterVersion(ctx context.Context, transport http.RoundTripper, cluster string) (agreed bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, cluster+"/version", http.NoBody)
	if err != nil {
		return false, err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return false, err
	}
	defer answer.Body.Close()
	var versions version.Versions
	if err := json.NewDecoder(answer.Body).Decode(&versions); err != nil {
		return false, fmt.Errorf("version: %w", err)
	}
	return versions.Cluster != noVersion, nil
}

func addLearner(ctx context.Context, client *clientv3.Client, cluster, own string) (*clientv3.MemberAddResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	have, err := client.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range have.Members {
		switch {
		case slices.Contains(m.PeerURLs, memberURL): // it has been alone until now
			_, err = client.MemberUpdate(ctx, m.ID, []string{cluster})
		case m.Name == "" && slices.Contains(m.PeerURLs, own): // of an attempt that was interrupted
			_, err = client.MemberRemove(ctx, m.ID)
		}
		if err != nil {
			return nil, err
		}
	}
	return whenHealthy(ctx, func() (*clientv3.MemberAddResponse, error) { return client.MemberAddAsLearner(ctx, []string{own}) })
}

// whenHealthy repeats a change of the membership that etcd refuses because its members have
// been connected for less than five seconds, or because another server is joining.
func whenHealthy[T any](ctx context.Context, change func() (T, error)) (T, error) {
	for {
		done, err := change()
		if !errors.Is(err, rpctypes.ErrUnhealthy) && !errors.Is(err, rpctypes.ErrTooManyLearners) {
			return done, err
		}
		select {
		case <-ctx.Done():
			return done, err
		case <-time.After(changeInterval):
		}
	}
}

// promote makes a learner a voting member, as soon as it has caught up.
func promote(ctx context.Context, client *clientv3.Client, id uint64) error {
	for {
		_, err := client.MemberPromote(ctx, id)
		if err == nil || errors.Is(err, rpctypes.ErrMemberNotLearner) {
			return nil
		}
		if !errors.Is(err, rpctypes.ErrMemberLearnerNotReady) && !errors.Is(err, rpctypes.ErrUnhealthy) {
			return fmt.Errorf("etcd: make this server a voting member: %w", err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(changeInterval):
		}
	}
}

// leaderRetryInterval is the pause before a read is tried again.
const leaderRetryInterval = 20 * time.Millisecond

// retryingKV repeats reads that a change of the leader has interrupted, as etcd's clients do
// that connect over the network.
type retryingKV struct{ clientv3.KV }

func (r retryingKV) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	for {
		got, err := r.KV.Get(ctx, key, opts...)
		if !errors.Is(err, rpctypes.ErrLeaderChanged) {
			return got, err
		}
		select {
		case <-ctx.Done():
			return got, err
		case <-time.After(leaderRetryInterval):
		}
	}
}

// Members returns the names of the members that have started. It is nil for an external
// cluster.
func (s *Store) Members() (names []string) {
	if s.member == nil {
		return nil
	}
	for _, m := range s.member.Cluster().Members() {
		if m.Name != "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// RemoveMember takes the member with a name out of the cluster. It is no error if there is
// none. The last member stays.
func (s *Store) RemoveMember(ctx context.Context, name string) error {
	if len(s.Members()) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	have, err := s.client.MemberList(ctx)
	if err != nil {
		return fmt.Errorf("etcd: list members: %w", err)
	}
	i := slices.IndexFunc(have.Members, func(m *etcdserverpb.Member) bool { return m.Name == name })
	if i < 0 {
		return nil
	}
	if have.Members[i].ID == uint64(s.member.MemberID()) {
		// Without a successor the others would accept no writes until they have elected one.
		if err := s.member.TryTransferLeadershipOnShutdown(); err != nil {
			return fmt.Errorf("etcd: hand over leadership: %w", err)
		}
	}
	_, err = whenHealthy(ctx, func() (*clientv3.MemberRemoveResponse, error) { return s.client.MemberRemove(ctx, have.Members[i].ID) })
	if err != nil {
		return fmt.Errorf("etcd: remove member %s: %w", name, err)
	}
	return nil
}
