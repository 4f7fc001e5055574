package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	extensionserver "k8s.io/apiextensions-apiserver/pkg/apiserver"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authentication/user"
	genericserver "k8s.io/apiserver/pkg/server"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/controlplane/apiserver/aggregation"
	"github.com/proa-project/proa/internal/controlplane/apiserver/auth"
	"github.com/proa-project/proa/internal/controlplane/apiserver/emulation"
	"github.com/proa-project/proa/internal/controlplane/apiserver/inprocess"
	"github.com/proa-project/proa/internal/controlplane/apiserver/openapi"
	"github.com/proa-project/proa/internal/controlplane/apiserver/quantities"
	"github.com/proa-project/proa/internal/controlplane/apiserver/registry"
	"github.com/proa-project/proa/internal/controlplane/apiserver/staleseries"
	"github.com/proa-project/proa/internal/controlplane/apiserver/subresource"
	"github.com/proa-project/proa/internal/controlplane/apiserver/token"
	"github.com/proa-project/proa/internal/controlplane/apiserver/writeback"
	"github.com/proa-project/proa/internal/kube/identity"
	"github.com/proa-project/proa/internal/sys/pace"
)

// Server is the API server. New creates it, Run runs it.
type Server struct {
	config    Config
	emulator  *emulation.Emulator
	log       *slog.Logger
	scheme    *registry.Scheme
	backend   *registry.Backend
	converter *openapi.Converter
	openapi   *openapi.Handler
	generic   *genericserver.GenericAPIServer
	crds      *extensionserver.CustomResourceDefinitions
	stores    map[string]*registry.Store // by "resource.group"; read-only once New has returned
	client    kubernetes.Interface       // in-process client, authenticated as system:apiserver
	informers informers.SharedInformerFactory
	series    *staleseries.Sweeper
	mapper    apimeta.RESTMapper // discovery-based, initialized lazily
	rbac      *auth.RBAC
	issuer    *token.Issuer
	tokens    authenticator.Token // authenticates service account tokens and external JWTs
	trusted   atomic.Pointer[trusted]
	kubelet   *subresource.Kubelet
	repairer  *registry.AllocationRepairer
	writeBack *writeback.Writer
	lookup    token.Stores // set when the stores have been created
	handler   deferredHandler

	encryption []byte // the EncryptionConfiguration as of the start

	ownWrites atomic.Pointer[ownWrites] // fast path for in-process writes; nil until the handler is set
	router    router
	serving   servingCert
	listener  *drainingListener

	authentication     *auth.AuthenticationSettings // nil without an authentication configuration file
	storages           storageByVersion             // read-only once New has returned
	requestCodecs      quantities.Codecs
	groups             *groupList                               // groups that are added and removed at run time
	builtinVersions    map[schema.GroupVersion]publishedVersion // built-in group versions; read-only once New has returned
	aggregator         *aggregation.Aggregator
	definitionsChanged chan struct{}       // signals a CRD change; capacity 1
	definitionHandlers []cache.DoneChecker // of the handlers that publish CRDs; read-only once New has returned
	schemasListed      chan struct{}       // closed when mutating policies have the OpenAPI index
	ready              chan struct{}
	bootstrapped       chan struct{} // closed once the default roles exist
	pathsKnown         chan struct{} // closed when all API paths are registered
	stopped            chan struct{} // closed when all requests have completed
	lifetime           context.Context
	endLifetime        context.CancelFunc // cancels the lifetime context
}

// New creates a server. When it returns, clients of LoopbackConfig may be created; their requests are served once Run
// has been called. ctx applies only to New, not to the running server.
func New(ctx context.Context, c Config) (*Server, error) {
	enableNativeHistograms()
	c.setDefaults()
	if err := c.Validate(); err != nil {
		return nil, err
	}
	s := &Server{config: c, log: c.Logger, ready: make(chan struct{}), bootstrapped: make(chan struct{}), pathsKnown: make(chan struct{}), stopped: make(chan struct{}), stores: map[string]*registry.Store{},
		builtinVersions: map[schema.GroupVersion]publishedVersion{}, definitionsChanged: make(chan struct{}, 1)}
	s.listener = newDrainingListener(c.Listener)
	s.schemasListed = make(chan struct{})
	s.serving.set(c.ServingCert, c.ServingKey)
	s.lifetime, s.endLifetime = context.WithCancel(context.Background())
	if err := s.build(ctx); err != nil {
		s.endLifetime()
		if s.backend != nil {
			s.backend.Stop()
		}
		return nil, fmt.Errorf("apiserver: %w", err)
	}
	return s, nil
}

func (s *Server) build(context.Context) (err error) {
	s.emulator = emulation.New(s.config.API)
	s.config.Resources = s.emulator.Resources(s.config.Resources)
	if s.scheme, err = newScheme(s.config.Resources); err != nil {
		return err
	}
	s.converter = openapi.NewConverter(s.scheme.Scheme, s.emulator.GranularSchemas()...)
	go func() { // warm up in the background, on a CPU that is otherwise idle during startup
		_ = s.converter.Warm() // Run reports the error
		prepareFirstPod()
	}()
	if err := s.buildClients(); err != nil {
		return err
	}
	s.backend = registry.NewBackend(s.config.Etcd)
	s.backend.Connected = s.config.Replica.Connected
	keyServers, err := s.configureEncryption(s.lifetime)
	if err != nil {
		return err
	}
	registrations := s.newInformer(apiServices)
	s.aggregator = s.newAggregator(registrations)
	generic, err := s.genericConfig()
	if err != nil {
		return err
	}
	generic.AddHealthChecks(keyServers...)
	s.openapi = openapi.NewHandler()
	s.openapi.Aggregated = s.aggregator
	if !s.config.API.IsDefault() {
		s.openapi.Editor = s.emulator
	}
	if s.crds, err = s.newCustomResourceServer(generic); err != nil {
		return err
	}
	s.generic, err = generic.Complete(nil).New("proa-apiserver", s.crds.GenericAPIServer)
	if err != nil {
		return err
	}
	s.generic.ShutdownTimeout = shutdownTimeout
	if s.config.SkipDrain {
		s.generic.ShutdownTimeout = 0
	}
	s.generic.Handler.GoRestfulContainer.Router(&s.router)
	if err := s.generic.RegisterMuxAndDiscoveryCompleteSignal("PathsKnown", s.pathsKnown); err != nil {
		return err
	}
	if err := s.installGroups(generic); err != nil {
		return err
	}
	s.groups = newGroupList(s.generic.DiscoveryGroupManager)
	if err := s.watchCustomGroups(s.signalDefinitionsChanged); err != nil {
		return err
	}
	if err := s.trackSeries(registrations); err != nil {
		return err
	}
	s.openapi.Install(s.generic.Handler.NonGoRestfulMux)
	s.installOpenID()
	s.writeBack = s.newWriteBack(generic)
	s.ownWrites.Store(s.newOwnWrites(generic))
	s.handler.set(s.generic.Handler)
	return nil
}

// buildClients creates the clients and informers that the server uses internally.
func (s *Server) buildClients() (err error) {
	if s.client, err = kubernetes.NewForConfig(s.LoopbackConfig()); err != nil {
		return err
	}
	s.buildInformers()
	roles := s.informers.Rbac().V1()
	s.rbac = &auth.RBAC{
		Roles: roles.Roles().Lister(), RoleBindings: roles.RoleBindings().Lister(),
		ClusterRoles: roles.ClusterRoles().Lister(), ClusterRoleBindings: roles.ClusterRoleBindings().Lister(),
	}
	return s.buildAuthentication()
}

// installOpenID serves the OpenID discovery documents, with which relying parties
// verify service account tokens.
func (s *Server) installOpenID() {
	keys := cmp.Or(s.config.JWKSURI, "https://"+s.generic.ExternalAddress+token.KeysPath)
	s.generic.Handler.NonGoRestfulMux.Handle(token.ConfigurationPath, s.issuer.Configuration(keys))
	s.generic.Handler.NonGoRestfulMux.Handle(token.KeysPath, s.issuer.Keys())
}

// Issuer returns the issuer of service account tokens.
func (s *Server) Issuer() *token.Issuer { return s.issuer }

// signalDefinitionsChanged wakes maintainLocalAPIServices after a change of
// CustomResourceDefinitions.
func (s *Server) signalDefinitionsChanged() { pace.Wake(s.definitionsChanged) }

// LoopbackConfig returns the configuration of an in-process client with the identity system:apiserver, which has full
// permissions. Components that act on users' objects use ComponentConfig instead.
func (s *Server) LoopbackConfig() *rest.Config {
	c := s.ComponentConfig(identity.APIServer())
	// Use a "kube-apiserver/" user agent, because k8s.io/apiserver rejects new requests from other clients during
	// shutdown. In-flight requests still need this client, for example to look up a namespace.
	c.UserAgent = "kube-apiserver/" + version.Kubernetes
	return c
}

// ConfigFor returns the configuration of an in-process client with the given user name
// and groups; system:authenticated is added.
func (s *Server) ConfigFor(name string, groups ...string) *rest.Config {
	return s.inProcessConfig(&user.DefaultInfo{Name: name, Groups: append(slices.Clip(groups), user.AllAuthenticated)})
}

func (s *Server) inProcessConfig(u user.Info) *rest.Config {
	return &rest.Config{
		Host: "https://kubernetes.default.svc",
		ContentConfig: rest.ContentConfig{
			AcceptContentTypes: "application/vnd.kubernetes.protobuf,application/json",
			ContentType:        "application/vnd.kubernetes.protobuf",
		},
		UserAgent:          u.GetName(),
		QPS:                -1, // no client-side rate limit; the server applies its own limits
		DisableCompression: true,
		Transport: &inprocess.Transport{
			Handler:  &s.handler,
			Shortcut: s.shortcut,
			User:     u,
		},
	}
}

// deferredHandler blocks requests until its real handler is set. It breaks a dependency cycle: in-process clients need
// the handler chain, and the chain's authorizer and admission plugins need clients.
type deferredHandler struct {
	once  sync.Once
	isSet chan struct{}
	h     http.Handler
}

func (l *deferredHandler) init() { l.once.Do(func() { l.isSet = make(chan struct{}) }) }

func (l *deferredHandler) set(h http.Handler) {
	l.init()
	l.h = h
	close(l.isSet)
}

func (l *deferredHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.init()
	select {
	case <-l.isSet:
		l.h.ServeHTTP(w, r)
	case <-r.Context().Done():
	}
}
