// Package app is the composition root: it creates all components, connects them, and
// starts and stops them in order. Only main imports it.
//
//	lock ─▶ cluster.json ─┬▶ etcd ──────┐
//	                      ├▶ keys       ├▶ API server ─▶ informers ─▶ scheduler, controllers
//	                      ├▶ keeper     │                     └─────▶ node agent ─▶ Ready
//	                      ├▶ images ────┼▶ CRI service ──────────────────┘
//	                      └▶ network ───┘
//
// A node whose control plane runs on another machine joins it instead (agent.go):
//
//	lock ─▶ cluster.json ─▶ join, certificates ─▶ informers ─▶ node agent ─▶ Ready
//
// The components stop in reverse order. No container ends with them: the keeper is the
// parent of all containers, and the next start finds them again.
package app

import (
	"context"
	"crypto"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"golang.org/x/sync/errgroup"
	corelisters "k8s.io/client-go/listers/core/v1"

	"github.com/proa-project/proa/internal/cli"
	"github.com/proa-project/proa/internal/cluster/backup"
	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/membership/servers"
	"github.com/proa-project/proa/internal/network/cni"
	"github.com/proa-project/proa/internal/network/dns"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/policy"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/httpapi"
	"github.com/proa-project/proa/internal/node/register"
	"github.com/proa-project/proa/internal/node/settings"
	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/sys/memory"
)

// server has the components of this process: a whole cluster or one node.
type server struct {
	config  cli.ServerConfig
	layout  layout.Layout
	cluster cluster
	// settings are the user's settings of the node; start reads them.
	settings            *settings.Settings
	credentialProviders execute.CredentialProviders // nil: the node has none
	primary             bool                        // whether this is the machine's primary cluster, see claimPrimary
	log                 *slog.Logger

	// Components that start creates, see the diagram above.
	etcd        *etcd.Store
	credentials *credentials // of the control plane; nil on a node that has joined a cluster
	member      *join.Member // nil unless the control plane runs on another machine
	keeper      *keeper.Client
	images      *images.Store
	filter      *packetfilter.Filter
	network     *podnet.Network
	plugins     *cni.Network
	policies    *policy.Controller // nil with an external container runtime
	api         *apiserver.Server
	servers     *servers.Registry
	dns         *dns.Server
	reporter    atomic.Pointer[register.Registrar] // of the node; nil until startNode has created it
	kubelet     net.Listener                       // of the node's HTTPS server
	nodeAPI     atomic.Pointer[httpapi.Server]     // nil until startNode has created it
	closers     []func() error                     // of further components, called in reverse order

	checkingNetwork sync.Mutex   // held by checkPodNetwork
	creating        sync.Mutex   // held while elected components add indexers to the informers
	savingCluster   sync.Mutex   // held while a running server changes cluster.json
	elections       sync.RWMutex // held for reading by each election while it may use the API

	mu        sync.Mutex
	agent     *node.Agent            // nil until startNode has created it
	pending   pendingPods            // explains why a pod has no node
	nodes     corelisters.NodeLister // nil until startPeers has set it
	shutdown  *shutdown.Manager
	ready     bool
	stage     string // of the start, in words
	keeperPID int
	hadOthers bool // whether there has been another server, see electionPeriods
}

// Run runs a whole cluster, or one node of it, until ctx ends or a component fails.
func Run(ctx context.Context, c cli.ServerConfig) error {
	if c.APIOnly {
		return run(ctx, c, (*server).startAPIOnly)
	}
	return run(ctx, c, (*server).start)
}

// starter starts components and returns when all of them are ready.
type starter func(s *server, ctx context.Context, components *errgroup.Group) error

func run(ctx context.Context, c cli.ServerConfig, start starter) error {
	if os.Geteuid() != 0 && !c.APIOnly {
		return errors.New("proa makes namespaces and mounts: run it as root (sudo)")
	}
	if err := errors.Join(c.Layout.Make(), setUpLogs(c.Layout.ServerLog())); err != nil {
		return err
	}
	memory.SetLimit()
	registerProcessMetrics()
	unlock, err := awaitLock(ctx, c.Layout.Lock())
	if err != nil {
		return err
	}
	defer unlock()
	if err := backup.Resume(c.Layout); err != nil {
		return err
	}
	s := &server{config: c, layout: c.Layout, log: slog.Default()}
	s.config.Progress = func(stage string) {
		s.setStage(stage)
		c.Progress(stage)
	}
	if s.cluster, err = openCluster(clustersDir, c); err != nil {
		return err
	}
	if err := exemptFromProxy(s.cluster.Ranges); err != nil {
		return err
	}
	return s.run(ctx, start)
}

func (s *server) run(ctx context.Context, start starter) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	components, ctx := errgroup.WithContext(ctx)
	mux := http.NewServeMux()
	control.HandleWhy(mux, s.why)
	control.HandlePod(mux, s.pod)
	control.HandleRefusals(mux, s.refusals)
	control.HandlePodNetwork(mux, s.checkPodNetwork)
	control.HandleProfiles(mux)
	control.HandleShutdown(mux, s.shutdownNode)
	control.HandleBackup(mux, s.backup)
	control.HandleServers(mux, s.newServerSettings, s.leave)
	components.Go(func() error { return control.Serve(ctx, s.layout.Control(), mux, s.status, stop) })

	err := start(s, ctx, components)
	if err != nil {
		stop()
	}
	failure := components.Wait()
	s.stopPods(context.WithoutCancel(ctx))
	s.close()
	if err == nil || errors.Is(err, context.Canceled) { // a start ends so when a component fails
		err = failure
	}
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// startGC is the GC percentage during the start.
const startGC = 400

// start starts all components and returns when the node is Ready.
func (s *server) start(ctx context.Context, components *errgroup.Group) error {
	began := time.Now()
	// With Go's default, garbage collections take a third of the start's CPU time and free
	// little.
	usual := debug.SetGCPercent(startGC)
	defer debug.SetGCPercent(usual)
	if err := s.readSettings(); err != nil {
		return err
	}
	if _, key := join.CutServerToken(s.config.Join.Token); key != "" && s.cluster.Server != "" && !s.cluster.Pods.IsValid() {
		if err := s.joinAsServer(ctx); err != nil {
			return err
		}
	}
	if s.cluster.Server != "" {
		return s.startAgent(ctx, components)
	}
	s.choosePodRanges()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	s.log.Info("Prepared", "after", time.Since(began))
	if err := s.startAPI(ctx, components); err != nil {
		return err
	}
	s.log.Info("API server is ready", "after", time.Since(began))
	if err := s.startComponents(ctx, components); err != nil {
		return err
	}
	s.log.Info("Node is ready", "after", time.Since(began))
	if err := s.await(ctx, s.api.Bootstrapped()); err != nil { // long since, as a rule
		return err
	}
	s.started(ctx, components)
	return nil
}

// started reports that everything is ready, and starts background tasks.
func (s *server) started(ctx context.Context, components *errgroup.Group) {
	s.mu.Lock()
	s.ready, s.stage = true, ""
	s.mu.Unlock()
	s.config.Ready()
	components.Go(func() error {
		if err := reclaimMemory(ctx); err != nil {
			s.log.Warn("Unused memory was not returned", "err", err)
		}
		return nil
	})
	if s.keeper != nil {
		components.Go(func() error { return s.superviseKeeper(ctx) })
	}
	if s.credentials != nil {
		components.Go(func() error { return s.renewCertificates(ctx) })
	}
	if s.etcd != nil {
		components.Go(func() error { return s.superviseEtcd(ctx) })
		components.Go(func() error { s.etcd.Maintain(ctx); return nil })
	}
	if s.etcd != nil && s.cluster.Etcd == nil && s.config.SnapshotInterval > 0 {
		components.Go(func() error { return s.snapshots().Run(ctx) })
	}
}

// prepare starts, in parallel, everything that needs no API server.
func (s *server) prepare(ctx context.Context) error {
	s.config.Progress("Starting etcd, the keeper and the image store")
	s.findPrimary()
	if err := s.listenKubelet(); err != nil {
		return err
	}
	var g errgroup.Group
	g.Go(func() error { return s.openState(ctx) })
	g.Go(s.issueCredentials)
	g.Go(s.openNetwork)
	if s.config.CRISocket == "" {
		g.Go(func() error { return s.openRuntime(ctx) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return s.identify(ctx)
}

func (s *server) openState(ctx context.Context) error {
	if s.etcd != nil { // joinAsServer has opened it
		return nil
	}
	c, err := s.etcdConfig()
	if err != nil {
		return err
	}
	_, err = os.Stat(s.layout.ForceNewCluster())
	if c.ForceNewCluster = err == nil && c.Dir != ""; c.Peers != nil && c.Peers.Listener != nil && !c.ForceNewCluster {
		s.config.Progress("Starting etcd, with the majority of the cluster's servers")
	}
	if s.etcd, err = etcd.Start(ctx, c); err != nil {
		return s.explainMissingState(err)
	}
	return removeIfThere(s.layout.ForceNewCluster())
}

func (s *server) issueCredentials() (err error) {
	s.credentials, err = issueCredentials(s.layout.PKI(), s.cluster, s.ranBefore())
	return err
}

// etcdConfig returns the configuration of the embedded etcd, or of the external one that
// the user has named.
func (s *server) etcdConfig() (etcd.Config, error) {
	external := s.cluster.Etcd
	if external == nil {
		peers, err := s.etcdPeers()
		return etcd.Config{Dir: s.layout.Etcd(), MustExist: s.ranBefore(), NoFsync: s.config.Parent != 0, Name: s.cluster.Node, Peers: peers}, err
	}
	c := etcd.Config{Endpoints: external.Endpoints}
	if external.CAFile == "" && external.CertFile == "" && external.KeyFile == "" {
		return c, nil
	}
	info := transport.TLSInfo{TrustedCAFile: external.CAFile, CertFile: external.CertFile, KeyFile: external.KeyFile}
	var err error
	if c.TLS, err = info.ClientConfig(); err != nil {
		return c, fmt.Errorf("--etcd-cafile, --etcd-certfile, --etcd-keyfile: %w", err)
	}
	return c, nil
}

// openRuntime starts the keeper and opens the image store, on which the built-in container
// runtime is based.
func (s *server) openRuntime(ctx context.Context) error {
	var g errgroup.Group
	g.Go(func() error {
		binaries, err := binariesDir(s.layout)
		if err != nil {
			return err
		}
		if s.keeper, err = openKeeper(ctx, s.layout, binaries); err != nil {
			return err
		}
		v, err := s.keeper.Version(ctx)
		if err != nil {
			return fmt.Errorf("keeper: %w", err)
		}
		s.mu.Lock()
		s.keeperPID = v.PID
		s.mu.Unlock()
		return nil
	})
	g.Go(func() (err error) {
		s.images, err = images.Open(ctx, images.Config{Root: s.layout.Images(), RegistriesConfigPath: s.layout.Registries(), Log: s.log})
		if err != nil {
			return err
		}
		err = s.images.ImportFolder(ctx, s.layout.ImageArchives(), func(name string) { s.config.Progress("Importing images from " + name) })
		if err != nil && ctx.Err() == nil {
			s.log.Warn("Images of an archive are missing", "err", err)
		}
		return ctx.Err()
	})
	return g.Wait()
}

func (s *server) startAPI(ctx context.Context, components *errgroup.Group) error {
	s.config.Progress("Starting the API server")
	listener := s.config.Listener
	if listener == nil {
		var err error
		if listener, err = net.Listen("tcp", ":"+strconv.Itoa(s.cluster.APIPort)); err != nil {
			return fmt.Errorf("API server: %w; stop what listens there, or name another port with --api-port", err)
		}
	}
	cert, key, err := s.credentials.servingPEM()
	if err != nil {
		return err
	}
	asProxy, err := s.credentials.frontProxy()
	if err != nil {
		return err
	}
	encryption, err := s.encryptionFile()
	if err != nil {
		return err
	}
	if err := s.openServers(ctx, components); err != nil {
		return err
	}
	s.api, err = apiserver.New(ctx, apiserver.Config{
		Etcd:               s.etcd.Client(),
		Listener:           listener,
		ServingCert:        cert,
		ServingKey:         key,
		ClientCA:           s.credentials.authority.CertPEM(),
		RootCA:             s.credentials.authority.CertPEM(),
		Proxy:              asProxy,
		ServiceAccountKeys: []crypto.Signer{s.credentials.authority.ServiceAccountKey},
		AdvertiseAddress:   s.cluster.advertisedAddr(),
		ServerAddresses:    s.serverAddresses,
		ServiceCIDRs:       s.cluster.Ranges.Services(),
		Kubelet: &tls.Config{
			Certificates: []tls.Certificate{s.credentials.kubeletClient},
			RootCAs:      s.credentials.authority.Pool(),
			MinVersion:   tls.VersionTLS12,
		},
		InProcessNode:     s.inProcessNode,
		Audit:             s.auditConfig(),
		EncryptionFile:    encryption,
		DisabledAdmission: s.disabledAdmission(),
		Flags:             s.config.Flags,
		Logger:            s.log,
	})
	if err != nil {
		listener.Close()
		return err
	}
	components.Go(func() error { return s.api.Run(s.untilReleased(ctx)) })
	if err := s.credentials.writeKubeconfig(s.cluster.url(), s.layout.Kubeconfig()); err != nil {
		return err
	}
	select {
	case <-s.api.Ready():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// close closes what prepare has opened. All components must have returned.
func (s *server) close() {
	var failed []error
	for _, c := range slices.Backward(s.closers) {
		failed = append(failed, c())
	}
	if s.images != nil {
		failed = append(failed, s.images.Close())
	}
	if s.keeper != nil {
		failed = append(failed, s.keeper.Close())
	}
	if s.etcd != nil {
		failed = append(failed, s.etcd.Close())
	}
	if err := errors.Join(failed...); err != nil {
		s.log.Warn("Closing a component failed", "err", err)
	}
}
