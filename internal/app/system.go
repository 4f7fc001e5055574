package app

import (
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	corelisters "k8s.io/client-go/listers/core/v1"

	"github.com/proa-project/proa/internal/app/adapter"
	"github.com/proa-project/proa/internal/cluster/enclave"
	"github.com/proa-project/proa/internal/cluster/localnode"
	"github.com/proa-project/proa/internal/cluster/safemode"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/httpproxy"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/credentials/rotation"
	"github.com/proa-project/proa/internal/controlplane/credentials/users"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership/election"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/membership/servers"
	"github.com/proa-project/proa/internal/diagnose/netcheck"
	"github.com/proa-project/proa/internal/network/cni"
	"github.com/proa-project/proa/internal/network/dns"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/podrange"
	"github.com/proa-project/proa/internal/network/policy"
	"github.com/proa-project/proa/internal/network/proxy"
	"github.com/proa-project/proa/internal/network/proxy/localhost"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/evict"
	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/httpapi"
	"github.com/proa-project/proa/internal/node/register"
	"github.com/proa-project/proa/internal/node/settings"
	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/runtime/cri"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/registry"
)

// system holds the components of one process, in slots that are set once during startup. It has no
// logic: its methods create components and connect them. The role determines which slots are used.
type system struct {
	role   Role
	config config.Config
	layout layout.Layout
	log    *slog.Logger
	// cluster is cluster.json as of startup. Later changes go through clusterFile.
	cluster     config.Cluster
	clusterFile config.ClusterFile
	proxy       httpproxy.Source
	progress    progress
	safeMode    *safemode.Guard
	enclave     *enclave.Enclave // nil unless this process runs in one

	controlPlane controlPlaneSlots
	node         nodeSlots
	containers   runtimeSlots
	network      networkSlots
}

// controlPlaneSlots are used by roles with a control plane.
type controlPlaneSlots struct {
	etcd        slot[etcd.Store]
	credentials slot[credentials.Set]
	users       slot[users.Registry]
	rotation    slot[rotation.Server]
	oldKeyUses  rotation.Uses
	servers     slot[servers.Registry]
	elections   slot[election.Group]
	api         slot[apiserver.Server]
	localNodes  slot[localnode.Supervisor]
	pending     adapter.PendingPods
}

// nodeSlots are used by roles with a node.
type nodeSlots struct {
	// Inputs, which are set before any of the components starts.
	settings            *settings.Settings
	credentialProviders execute.CredentialProviders
	primary             bool         // see host.ClaimPrimary
	listener            net.Listener // of the node's HTTPS server

	member    slot[join.Member] // only for RoleAgent
	registrar slot[register.Registrar]
	shutdown  slot[shutdown.Manager]
	agent     slot[node.Agent]
	eviction  slot[evict.Manager]
	api       slot[httpapi.Server]
	nodes     slot[corelisters.NodeLister]
}

// runtimeSlots are used with the built-in container runtime.
type runtimeSlots struct {
	keeper    slot[keeper.Client]
	images    slot[images.Store]
	registry  slot[registry.Registry]
	service   slot[cri.Service]
	keeperPID atomic.Int64 // changes when the keeper is restarted
}

// networkSlots are used by roles that run containers.
type networkSlots struct {
	filter    slot[packetfilter.Filter]
	pods      slot[podnet.Network]
	tunnel    slot[podnet.Tunnel]
	peers     slot[podnet.Peers]
	proxy     slot[proxy.Proxy]
	localhost slot[localhost.Forwarder]
	ranges    slot[podrange.Follower]
	plugins   slot[cni.Network]
	dns       slot[dns.Server]
	policies  slot[policy.Controller] // only for a node with the built-in runtime
	checker   netcheck.Checker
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

// progress is the state of startup.
type progress struct {
	mu    sync.Mutex
	ready bool
	stage string
}

func (p *progress) setStage(stage string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stage = stage
}

func (p *progress) setReady() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready, p.stage = true, ""
}

func (p *progress) get() (ready bool, stage string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ready, p.stage
}
