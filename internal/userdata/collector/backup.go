package collector

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/velero"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/repository"
)

// Backup writes a backup with the volumes of all nodes, or on an agent with its own, and returns the backup's record
// of each volume. If a volume is missing or inconsistent, Backup returns an IncompleteError, unless allowPartial is set.
// An unsupported volume does not stop it: see CheckSupported.
func Backup(ctx context.Context, w io.Writer, c *connect.Cluster, l layout.Layout, allowPartial bool) ([]archive.Record, error) {
	b := clusterBackup{Cluster: c, layout: l, allowPartial: allowPartial}
	if c.API == nil {
		return b.merge(ctx, w, nil, b.check)
	}
	return b.write(ctx, w)
}

// BackupInto is Backup on a server, but stores the volumes in the repository that open returns, unless that is nil. It
// calls open only once it has found that the backup can succeed.
func BackupInto(
	ctx context.Context, w io.Writer, c *connect.Cluster, l layout.Layout, allowPartial bool, open func() (*repository.Increment, error),
) ([]archive.Record, error) {
	return clusterBackup{Cluster: c, layout: l, allowPartial: allowPartial, open: open}.write(ctx, w)
}

type clusterBackup struct {
	*connect.Cluster
	layout       layout.Layout
	allowPartial bool
	open         func() (*repository.Increment, error) // may be nil
	into         *repository.Increment                 // its result
}

func (b clusterBackup) write(ctx context.Context, w io.Writer) ([]archive.Record, error) {
	objects, err := List(ctx, b.layout)
	if err != nil {
		return nil, fmt.Errorf("list the volumes: %w", err)
	}
	cached := metav1.ListOptions{ResourceVersion: "0"}
	nodes, err := b.API.CoreV1().Nodes().List(ctx, cached)
	if err != nil {
		return nil, fmt.Errorf("list the nodes: %w", err)
	}
	pods, err := b.API.CoreV1().Pods("").List(ctx, cached)
	if err != nil {
		return nil, fmt.Errorf("list the pods: %w", err)
	}
	claims, err := b.API.CoreV1().PersistentVolumeClaims("").List(ctx, cached)
	if err != nil {
		return nil, fmt.Errorf("list the claims: %w", err)
	}

	workloads, err := listWorkloads(ctx, b.API, pods.Items)
	hostPaths := hostPathRecords(workloads, adviseOnServer)
	if err != nil { // it must not prevent a backup of the rest
		unknown := archive.Record{State: archive.Missing, Unsupported: true, Reason: "the hostPath volumes of some workloads: " + err.Error()}
		hostPaths = append(hostPaths, unknown)
	}

	volumes := userdata.Classify(objects, nodes.Items)
	sources, unreachable := b.probe(ctx, volumes)
	s := situation{
		volumes: volumes, self: b.LocalStatus.Node, storage: b.layout.Storage(), unreachable: unreachable,
		excluded: velero.Exclusions(pointers(pods.Items), pointers(claims.Items), pointers(objects)),
	}

	// Fail before anything is copied, if that is certain.
	if _, err := b.check(s.records(s.expected())); err != nil {
		return nil, err
	}
	// A backup without volumes is a single object, which restores by itself.
	hasVolumes := slices.ContainsFunc(volumes, func(v userdata.Volume) bool { return v.Place == userdata.InStorage })
	if b.open != nil && hasVolumes {
		if b.into, err = b.open(); err != nil {
			return nil, err
		}
	}
	return b.merge(ctx, w, sources, func(saved []archive.Record) ([]archive.Record, error) {
		s.volumes = b.remaining(ctx, s.volumes, saved)
		records := s.records(saved)
		markEphemeral(records, claims.Items)
		return b.check(slices.Concat(records, hostPaths, ignoredAnnotations(pods.Items, records)))
	})
}

// probeTimeout is how long a node may take to respond.
const probeTimeout = 30 * time.Second

// probe returns the other nodes that have volumes and can send them, and the errors of those that cannot.
func (b clusterBackup) probe(ctx context.Context, volumes []userdata.Volume) (sources []string, unreachable map[string]error) {
	holders := map[string]bool{}
	for _, v := range volumes {
		if v.Place == userdata.InStorage && len(v.Nodes) == 1 && v.Node != b.LocalStatus.Node {
			holders[v.Node] = true
		}
	}
	nodes := slices.Sorted(maps.Keys(holders))
	_, errs := connect.OnNodes(nodes, func(node string) (struct{}, error) {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return struct{}{}, b.Node(node).CheckVolumes(ctx)
	})

	unreachable = map[string]error{}
	for i, node := range nodes {
		if errs[i] == nil {
			sources = append(sources, node)
		} else {
			unreachable[node] = errs[i]
		}
	}
	return sources, unreachable
}

// merge writes this node's backup, with the volumes of the given nodes.
func (b clusterBackup) merge(
	ctx context.Context, w io.Writer, nodes []string, record func([]archive.Record) ([]archive.Record, error),
) ([]archive.Record, error) {
	parent, err := b.parent(ctx, b.LocalStatus.Node)
	if err != nil {
		return nil, err
	}
	baseCtx, stopBase := context.WithCancel(ctx)
	defer stopBase()
	base, pipe := io.Pipe()
	var failure error
	ended := make(chan struct{})
	go func() {
		failure = b.LocalNode.BackupSelective(baseCtx, pipe, parent)
		close(ended) // before the reader fails
		pipe.CloseWithError(failure)
	}()

	records, err := Merge(ctx, w, Parts{
		Base: base, Nodes: nodes, Record: record, Into: b.into,
		Fetch: func(node string) (io.ReadCloser, error) {
			parent, err := b.parent(ctx, node)
			if err != nil {
				return nil, err
			}
			return b.Node(node).Volumes(ctx, parent)
		},
	})
	select {
	case <-ended:
		if failure != nil { // it explains why the base is truncated
			return nil, failure
		}
	default:
		stopBase()
		err = errors.Join(err, base.Close())
		<-ended
	}
	return records, err
}

// parent returns what the repository has of a node, or nil without one.
func (b clusterBackup) parent(ctx context.Context, node string) (net.Buffers, error) {
	if b.into == nil {
		return nil, nil
	}
	return b.into.Parent(ctx, node)
}

// remaining omits the volumes that were deleted before they could be saved, so that they are not reported as missing.
func (b clusterBackup) remaining(ctx context.Context, volumes []userdata.Volume, saved []archive.Record) []userdata.Volume {
	now, err := List(ctx, b.layout)
	if err != nil {
		return volumes
	}
	keep := map[string]bool{}
	for i := range now {
		keep[now[i].Name] = now[i].DeletionTimestamp == nil || now[i].Status.Phase == v1.VolumeBound
	}
	for _, c := range saved {
		keep[c.Volume] = true
	}
	return slices.DeleteFunc(volumes, func(v userdata.Volume) bool { return !keep[v.Name] })
}

func pointers[T any](items []T) []*T {
	all := make([]*T, len(items))
	for i := range items {
		all[i] = &items[i]
	}
	return all
}

// check returns the records, or an error if they show a failure that the user has not allowed.
func (b clusterBackup) check(records []archive.Record) ([]archive.Record, error) {
	var incomplete IncompleteError
	for _, c := range records {
		if c.Failed() && !c.Unsupported {
			incomplete.Records = append(incomplete.Records, c)
		}
	}
	if len(incomplete.Records) > 0 && !b.allowPartial {
		return nil, incomplete
	}
	return records, nil
}

// CheckSupported returns an error if a backup that has been written lacks a volume that proa cannot save, and that the
// user has not excluded.
func CheckSupported(records []archive.Record) error {
	if !slices.ContainsFunc(records, func(c archive.Record) bool { return c.Unsupported }) {
		return nil
	}
	return errors.New("the backup lacks the local or hostPath volumes named above: save them with another tool, and exclude them")
}

// IncompleteError means that a backup would lack a consistent copy of some volumes.
type IncompleteError struct {
	Records []archive.Record
}

func (e IncompleteError) Error() string {
	text := "these volumes cannot be saved consistently:\n"
	for _, c := range e.Records {
		text += fmt.Sprintln(" ", c)
	}
	return text + "No backup was written. Fix the cause and try again, or add --allow-partial to accept that"
}
