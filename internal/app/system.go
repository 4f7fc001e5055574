package app

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	corelisters "k8s.io/client-go/listers/core/v1"

	"github.com/proa-project/proa/internal/cluster/isolation/enclave"
	"github.com/proa-project/proa/internal/cluster/operation/localnode"
	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/cluster/server/standby"
	"github.com/proa-project/proa/internal/cluster/server/startup"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/httpproxy"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/addons"
	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/membership/rollout"
	"github.com/proa-project/proa/internal/controlplane/scheduler/leader"
	"github.com/proa-project/proa/internal/diagnose/netcheck"
	"github.com/proa-project/proa/internal/kube/hostdirs"
	"github.com/proa-project/proa/internal/network/floating"
	"github.com/proa-project/proa/internal/network/nodenet"
	"github.com/proa-project/proa/internal/network/proxy/localhost"
	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/kubelet"
	"github.com/proa-project/proa/internal/node/machine"
	"github.com/proa-project/proa/internal/node/nodeconfig"
	"github.com/proa-project/proa/internal/node/withdraw"
	"github.com/proa-project/proa/internal/runtime/builtin"
	"github.com/proa-project/proa/internal/runtime/registry"
	"github.com/proa-project/proa/internal/userdata/mover/transfer"
	"github.com/proa-project/proa/internal/userdata/schedule"
	"github.com/proa-project/proa/internal/userdata/snapshot"
)

// system holds the components of one process, in slots that are set once during startup. It has no
// logic: its methods create components and connect them. The role determines which slots are used.
type system struct {
	role   Role
	config config.Config
	hooks  config.Hooks
	layout layout.Layout
	log    *slog.Logger
	began  time.Time
	// cluster is cluster.json as of startup. Later changes go through clusterFile.
	cluster     config.Cluster
	clusterFile config.ClusterFile
	proxy       httpproxy.Source
	progress    startup.State
	safeMode    *safemode.Guard
	enclave     *enclave.Enclave // nil unless this process runs in dedicated namespaces

	controlPlane controlPlaneSlots
	node         nodeSlots
	machine      *machine.Machine // nil without private host paths
	runtime      builtin.Runtime
	registry     slot[registry.Registry]
	network      slot[nodenet.Network]
	dnsSockets   func() *standby.Sockets // waits for the handover
	localhost    slot[localhost.Forwarder]
	netcheck     netcheck.Checker
	observers    observers
	drills       drillSlots
	transfers    transfer.Node
	// metricsStatus describes the ports of --metrics-addresses. It must not be read until startup is complete.
	metricsStatus []string
}

// controlPlaneSlots holds the control plane components. They are unset if this process runs no control plane.
type controlPlaneSlots struct {
	etcd        slot[etcd.Store]
	credentials slot[credentials.Set]
	users       slot[credentials.UserRegistry]
	rotation    slot[credentials.RotationServer]
	oldKeyUses  credentials.KeyUses
	servers     slot[membership.Registry]
	settings    slot[rollout.Server]
	addons      slot[addons.Directory]
	elections   slot[membership.ElectionGroup]
	api         slot[apiserver.Server]
	floating    slot[floating.Loop] // nil without --floating-ip
	localNodes  slot[localnode.Supervisor]
	scheduler   leader.Scheduler
	snapshots   snapshot.Health
	backupKey   schedule.ServerKey

	// writeKubeconfig writes the admin kubeconfig once. It runs alongside the rest of the start, as it may wait for a key.
	writeKubeconfig func() error
}

// nodeSlots holds the node components. They are unset if this process runs no node.
type nodeSlots struct {
	// These fields are set before any of the components starts.
	settings            *nodeconfig.Settings
	credentialProviders execute.CredentialProviders
	criSocket           string     // endpoint of an external runtime; "" means the built-in one
	cni                 config.CNI // zero for the built-in network
	primary             bool       // whether the node owns the standard kubelet port and directories
	guest               bool       // the node is not the host's first, and takes none of the host's paths
	paths               hostdirs.Paths
	socketErr           error        // why the CRI socket is not at its well-known path
	namespacesErr       error        // the same for the network namespaces of pods
	listener            net.Listener // listener of the node's HTTPS server
	// These resolve the names of nodes. They are nil without --resolve-node-names.
	lookupNode func(name string) []netip.Addr
	nodeHosts  func() string

	member     slot[join.Member] // only for RoleAgent
	kubelet    slot[kubelet.Kubelet]
	withdrawal slot[withdraw.Withdrawal]
	pluginErr  slot[error]            // why the built-in network's CNI plugin is not served
	nodes      corelisters.NodeLister // must not be read until startup is complete
}

// slot holds a component. It is safe for concurrent use, because the control socket serves requests
// while startup is still filling the slots.
type slot[T any] struct{ value atomic.Pointer[T] }

// get returns the component, or nil if it has not been created.
func (s *slot[T]) get() *T { return s.value.Load() }

// set stores the component. It panics if the slot is already set.
func (s *slot[T]) set(component *T) {
	if !s.value.CompareAndSwap(nil, component) {
		panic(fmt.Sprintf("app: %T is set twice", component))
	}
}

// fill stores the result of a constructor and returns its error.
func (s *slot[T]) fill(component *T, err error) error {
	s.set(component)
	return err
}
