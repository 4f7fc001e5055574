package enroll

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/controllers/noderange"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership/etcdmember"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/fspath"
)

const (
	// surveyTimeout bounds the probes of other servers. One without quorum responds after 2 s.
	surveyTimeout = 5 * time.Second
	// rejoinAdvice is the next step for a server whose state is unusable.
	rejoinAdvice = "Run `proa token create --server` on a server of the current cluster, and the command that it prints on this host. " +
		"That replaces the state here; volumes and images stay"
)

func survey(ctx context.Context, l layout.Layout, addrs []string) []join.Sighting {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	return join.Survey(ctx, addrs, l.CA())
}

// OpenState starts the embedded etcd of a server that may have peers. If its state is missing while the others have a
// quorum, it copies theirs. With a server token it also replaces a state that is corrupt, superseded, or that of a
// removed member.
func (a Applicant) OpenState(ctx context.Context) (*etcd.Store, error) {
	l := a.Config.Layout
	if err := checkSameCluster(a.Config); err != nil {
		return nil, err
	}
	others := join.OtherServers(l.Node())
	_, serverKey := join.CutServerToken(a.Config.Join.Token)
	if given, err := join.HostPort(a.Config.Join.Server); err == nil {
		others = append(others, given)
	}
	seen := survey(ctx, l, others)
	var store *etcd.Store
	err := checkIncarnation(l, seen)
	if err == nil {
		store, err = a.startUnlessSuperseded(ctx)
	}
	lost := errors.Is(err, etcd.ErrNoState) || errors.Is(err, etcd.ErrCorrupt)
	outside := errors.Is(err, etcd.ErrSuperseded) || errors.Is(err, etcd.ErrRemoved)
	ready := slices.IndexFunc(seen, func(s join.Sighting) bool { return s.Ready })
	switch {
	case (lost || outside) && serverKey != "" && a.Config.Join.Server != "":
		return a.rejoinWithToken(ctx)
	case outside:
		return nil, fmt.Errorf("%w\n%s", err, rejoinAdvice)
	case !lost || len(others) == 0:
		return store, etcdmember.Explain(err, l, *a.Cluster)
	case ready < 0:
		return nil, fmt.Errorf("%w\nThe cluster's other servers have no quorum. Start them and run `proa up` here again; if too few are left, run `proa recover` on one of them first. "+
			"Only if none of them has the state any more, `proa restore latest` goes back to the latest snapshot", err)
	case errors.Is(err, etcd.ErrCorrupt):
		return nil, fmt.Errorf("%w\nThe other servers have the state. %s", err, rejoinAdvice)
	}
	store, rejoinErr := a.rejoin(ctx, "https://"+seen[ready].Addr, cmp.Or(seen[ready].PeerPort, etcdmember.DefaultEtcdPort))
	if rejoinErr != nil {
		return nil, fmt.Errorf("%w, and copying it from the other servers failed: %w\n%s", err, rejoinErr, rejoinAdvice)
	}
	return store, nil
}

// startUnlessSuperseded starts etcd, and gives up its wait for a quorum when a later incarnation appears.
func (a Applicant) startUnlessSuperseded(ctx context.Context) (*etcd.Store, error) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watching.Go(func() { cancel(awaitSuperseded(ctx, a.Config.Layout, func() bool { return false })) })
	return etcdmember.Start(ctx, a.Config, *a.Cluster)
}

func (a Applicant) rejoinWithToken(ctx context.Context) (*etcd.Store, error) {
	got, err := a.fetchSettings(ctx, a.Config.Join.Server)
	if err != nil {
		return nil, err
	}
	if err := writeShared(a.Config.Layout, got.Files); err != nil {
		return nil, err
	}
	return a.rejoin(ctx, a.Config.Join.Server, got.Cluster.EtcdPort)
}

// rejoin is joinEtcd for a server that already has pod CIDRs. It fails if its Node was deleted and another node now has
// those CIDRs.
func (a Applicant) rejoin(ctx context.Context, server string, peerPort int) (*etcd.Store, error) {
	api, err := a.adminAt(server)
	if err != nil {
		return nil, err
	}
	nodes, err := api.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list the cluster's nodes: %w", err)
	}
	for _, n := range nodes.Items {
		for _, taken := range noderange.RangesOf([]*v1.Node{&n}) {
			if n.Name != a.Cluster.Node && slices.ContainsFunc(a.Cluster.PodRanges(), taken.Overlaps) {
				return nil, fmt.Errorf("node %s now has this server's pod CIDR %s: copy the volumes in %s that you need, run `proa down --purge` here, and join again",
					n.Name, taken, a.Config.Layout.Storage())
			}
		}
	}
	return a.joinEtcd(ctx, server, peerPort)
}

// joinEtcd joins the etcd cluster of the API server at a URL, whose member listens at peerPort.
func (a Applicant) joinEtcd(ctx context.Context, server string, peerPort int) (*etcd.Store, error) {
	a.Config.Progress("Copying the cluster's state from " + server)
	remote, local, err := a.addresses(ctx, server)
	if err != nil {
		return nil, err
	}
	seen, err := sightServer(ctx, a.Config.Layout, server)
	if err != nil {
		return nil, err
	}
	return etcdmember.Join(ctx, a.Config, a.Cluster, netip.AddrPortFrom(remote, uint16(peerPort)), local, seen.Incarnation)
}

func sightServer(ctx context.Context, l layout.Layout, server string) (join.Sighting, error) {
	addr, err := join.HostPort(server)
	if err != nil {
		return join.Sighting{}, err
	}
	seen := survey(ctx, l, []string{addr})
	if len(seen) == 0 {
		return join.Sighting{}, fmt.Errorf("no server of this cluster responds at %s: start it with `proa up` there, or name another with --server", server)
	}
	return seen[0], nil
}

// checkIncarnation fences the local state and returns etcd.ErrSuperseded if one of the servers has a later incarnation.
func checkIncarnation(l layout.Layout, seen []join.Sighting) error {
	if !etcd.HasState(l.Etcd()) || fspath.Exists(l.ForceNewCluster()) {
		return nil
	}
	own, err := etcd.Incarnation(l.Etcd())
	if err != nil {
		return err
	}
	for _, s := range seen {
		if s.Incarnation > own {
			return etcd.Supersede(l.Etcd(), s.Addr)
		}
	}
	return nil
}

// checkSameCluster returns an error if --ca-hash does not match the CA in the data directory.
func checkSameCluster(c config.Config) error {
	if c.Join.CAHash == "" {
		return nil
	}
	data, err := os.ReadFile(c.Layout.CA())
	if err != nil {
		return nil // loading the credentials reports it
	}
	if ca, err := pki.ParsePEM(data); err == nil && pki.CertHash(ca) != c.Join.CAHash {
		return fmt.Errorf("%s holds a server of another cluster: name another directory with --data-dir, or remove this one with `proa down --purge`", c.Layout.Data)
	}
	return nil
}

// CheckRejoin returns an error if the data directory holds a server that cannot rejoin the cluster at c.Join.Server.
func CheckRejoin(ctx context.Context, c config.Config) error {
	if c.Join.Server == "" || c.Join.Token == "" || config.PeekCluster(c.Layout).EtcdPort == 0 {
		return nil
	}
	if err := checkSameCluster(c); err != nil {
		return err
	}
	seen, err := sightServer(ctx, c.Layout, c.Join.Server)
	if err != nil {
		return err
	}
	if own, err := etcd.Incarnation(c.Layout.Etcd()); err == nil && own > seen.Incarnation && etcd.CheckCurrent(c.Layout.Etcd()) == nil {
		return fmt.Errorf("the server at %s has the state from before this one was restored or recovered. To keep the state here, run `proa up`, and join that server to this one. "+
			"To discard it, remove %s and join again", c.Join.Server, c.Layout.Etcd())
	}
	return nil
}
