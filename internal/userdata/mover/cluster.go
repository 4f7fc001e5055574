package mover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/sys/notice"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/disk"
)

// Cluster is a running cluster whose claims get new copies.
type Cluster struct {
	API  kubernetes.Interface
	Node func(name string) control.Transfers
	// IsOnHost reports whether Node reaches that node without a network.
	IsOnHost func(node string) bool
	Deliver  control.Deliver
	// FS is where a restore writes the copies of the nodes on this host.
	FS disk.FS
	// Evict is like the typed client's method, but must not wait for a disruption budget, while the volumes are fenced.
	Evict func(context.Context, *policyv1.Eviction) error
	// Fit asks the scheduler.
	Fit func(context.Context, control.FitRequest) (control.Fit, error)
	// Servers are the names of the cluster's servers. Probe fails unless one responds, and can complete an abandoned cutover.
	Servers []string
	Probe   func(ctx context.Context, server string) error
	// Force stops the pods even if they have no controller, a disruption budget forbids it, or they do not fit the target.
	Force bool
	// Existing is what Move does if the target has a copy of a claim.
	Existing Existing
	Notify   notice.Func
}

// command is one call of Move, or one Restore. It reads each claim and volume when it needs them, and so takes linear time.
type command struct {
	Cluster
	nodes []v1.Node // as they were at its start
	pods  *podIndex
	// reachable has the results of probes.
	reachable map[[2]string]bool
}

// begin reads the cluster's nodes and pods. The caller must stop the result's index of pods.
func (c Cluster) begin(ctx context.Context) (*command, error) {
	nodes, err := connect.ListAll(ctx, c.API.CoreV1().Nodes().List)
	if err != nil {
		return nil, err
	}
	index, err := watchPods(ctx, c.API)
	return &command{Cluster: c, nodes: nodes.Items, pods: index, reachable: map[[2]string]bool{}}, err
}

func (c *command) node(name string) *v1.Node {
	if i := slices.IndexFunc(c.nodes, func(n v1.Node) bool { return n.Name == name }); i >= 0 {
		return &c.nodes[i]
	}
	return nil
}

// target returns a node that can receive volumes.
func (c *command) target(name string) (*v1.Node, error) {
	node := c.node(name)
	if node == nil {
		return nil, fmt.Errorf("the cluster has no node %q", name)
	}
	twin := slices.IndexFunc(c.nodes, func(n v1.Node) bool { return n.Name != name && localpath.Hostname(&n) == localpath.Hostname(node) })
	switch {
	case twin >= 0:
		return nil, fmt.Errorf("the nodes %s and %s have the same hostname label, by which a volume selects its node", name, c.nodes[twin].Name)
	case !nodemeta.IsReady(node):
		return nil, fmt.Errorf("node %s is not Ready", name)
	}
	return node, nil
}

// checkServers returns an error unless a cutover of that many volumes would be atomic. The controllers of builds up to 280acc12
// lift each fence by itself, even after the anchor's commit. A server that is down runs none, and must not prevent the restore
// of the claims that it had.
func (c *command) checkServers(ctx context.Context, volumes int) error {
	if volumes < 2 {
		return nil
	}
	return c.RequireRelease(ctx, "several claims can be moved or restored together only if all servers run this release")
}

// RequireRelease returns an error that begins with rule, unless all servers that are up run this release.
func (c *command) RequireRelease(ctx context.Context, rule string) error {
	var isAnyDown bool
	for _, server := range c.Servers {
		probeErr := c.Probe(ctx, server)
		if probeErr == nil {
			continue
		}
		node, err := c.API.CoreV1().Nodes().Get(ctx, server, metav1.GetOptions{})
		if apierr.IgnoreNotFound(err) != nil {
			return err
		}
		if err == nil && nodemeta.IsReady(node) {
			return fmt.Errorf("%s, but server %s runs an earlier one, or does not respond: %w", rule, server, probeErr)
		}
		isAnyDown = true
	}

	// It may only seem to be down, and lead. Only a leader of this release answers.
	if isAnyDown {
		if _, err := c.Fit(ctx, control.FitRequest{Node: c.Servers[0]}); err != nil {
			return fmt.Errorf("%s: %w", rule, err)
		}
	}
	return nil
}

// binding is a claim and its volume. Either may be nil.
type binding struct {
	key    string // NAMESPACE/NAME
	claim  *v1.PersistentVolumeClaim
	volume *userdata.Volume
	// needsNoSource means that the claim can move although its node has left the cluster.
	needsNoSource bool
}

// fencePollInterval is how often a command looks at a volume that another has fenced.
const fencePollInterval = 250 * time.Millisecond

// read returns the present binding of a claim. It waits while another command's cutover has the volume.
func (c *command) read(ctx context.Context, key string) (binding, error) {
	b, err := c.peek(ctx, key)
	for waited := false; err == nil && b.volume != nil && relocation.Holder(b.volume.Object) != ""; waited = true {
		if !waited {
			c.Notify.Stagef("Waiting for another move or restore of claim %s to end", key)
		}
		if !pace.Sleep(ctx, fencePollInterval) {
			return b, context.Cause(ctx)
		}
		b, err = c.peek(ctx, key)
	}
	return b, err
}

func (c *command) peek(ctx context.Context, key string) (binding, error) {
	b := binding{key: key}
	namespace, name, _ := strings.Cut(key, "/")
	claim, err := c.API.CoreV1().PersistentVolumeClaims(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return b, apierr.IgnoreNotFound(err)
	}
	if b.claim = claim; claim.Spec.VolumeName == "" {
		return b, nil
	}

	volume, err := c.API.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	if err == nil && isBoundTo(volume, claim) {
		b.volume = &userdata.Classify([]v1.PersistentVolume{*volume}, c.nodes)[0]
	}
	return b, apierr.IgnoreNotFound(err)
}

// updateVolume retries after conflicts. It writes nothing if change leaves the volume's annotations as they are.
func (c *command) updateVolume(ctx context.Context, name string, change func(*v1.PersistentVolume) error, dryRun ...string) error {
	volumes := c.API.CoreV1().PersistentVolumes()
	err := retry.RetryOnConflict(wait.Backoff{Steps: 20, Duration: 10 * time.Millisecond, Jitter: 1}, func() error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		volume, err := volumes.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}

		changed := volume.DeepCopy()
		if err := change(changed); err != nil || maps.Equal(changed.Annotations, volume.Annotations) {
			return err
		}
		_, err = volumes.Update(ctx, changed, metav1.UpdateOptions{DryRun: dryRun})
		return err
	})
	if err != nil {
		return fmt.Errorf("update the volume %s: %w", name, err)
	}
	return nil
}

func keyOf(object metav1.Object) string { return object.GetNamespace() + "/" + object.GetName() }

// requestTimeout is how long the API server or a node may take to look at a volume, or to change it.
const requestTimeout = 15 * time.Second

// ask runs an operation that needs no session, and is quick.
func (c *command) ask(ctx context.Context, node string, op control.TransferOp, volume string) (control.TransferState, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	state, err := c.Node(node).Transfer(ctx, op, control.TransferRequest{Volume: volume}, nil)
	return state, onNode(node, err)
}

func onNode(node string, err error) error {
	if errors.Is(err, connect.ErrNotSupported) {
		err = control.ErrNoTransfers
	}
	if err != nil {
		return fmt.Errorf("node %s: %w", node, err)
	}
	return nil
}
