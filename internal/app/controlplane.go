package app

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/isolation/rootless"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/apiserver/admit"
	"github.com/proa-project/proa/internal/controlplane/apiserver/auth"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/membership"
)

// storageClassDelay leaves time to replace the built-in class, which takes a deletion because its fields are immutable.
const storageClassDelay = 5 * time.Second

func (s *system) openEtcd(ctx context.Context) error {
	if s.controlPlane.etcd.get() != nil { // already opened by openSharedState or by joining
		return nil
	}
	return s.controlPlane.etcd.fill(membership.OpenStore(ctx, s.memberConfig(), s.cluster))
}

func (s *system) memberConfig() membership.StoreConfig {
	return membership.StoreConfig{
		Layout: s.layout, Bind: s.config.Bound(), Reader: datadir.Reader(s.layout.Data), Progress: s.hooks.Progress,
		NoFsync: s.config.Plan.Lifetime == plan.Ephemeral,
	}
}

func (s *system) issueCerts() error {
	names := s.config.CertifiedNames()
	if rootless.Inside() { // the host's address, to which clients connect, need not be that of an interface here
		if addr := rootless.MainAddr(); addr.IsValid() {
			names = append(slices.Clone(names), addr.String())
		}
	}
	creds, err := credentials.Issue(s.layout.PKI(), s.cluster, s.cluster.RanBefore(s.layout), names...)
	if err == nil {
		creds.PrepareKubeconfig(s.layout.Kubeconfig())
	}
	return s.controlPlane.credentials.fill(creds, err)
}

func (s *system) startAPI(ctx context.Context, components *errgroup.Group) error {
	s.hooks.Progress("Starting the API server")
	listener := s.hooks.Listener
	if listener == nil {
		var err error
		if listener, err = s.listenAPI(s.cluster.APIPort); err != nil {
			return fmt.Errorf("API server: %w; stop the process that uses the port, or name another port with --api-port", err)
		}
	}
	listener, err := s.withStandardPort(listener)
	if err != nil {
		return err
	}
	s.hooks.Sockets.Group(apiSockets).Prune()
	creds := s.controlPlane.credentials.get()
	keys, err := s.openAccess(ctx)
	if err != nil {
		return err
	}
	encryption, err := s.config.EncryptionFile()
	if err != nil {
		return err
	}
	served, err := s.selectAPI(ctx)
	if err != nil {
		return err
	}
	if err := s.openServers(ctx, components, encryption, served.selection); err != nil {
		return err
	}
	if err := s.openSettings(ctx, components, encryption, served.selection); err != nil {
		return err
	}
	if keys, err = s.certifyFloatingIP(keys); err != nil {
		return err
	}
	c := apiserver.Config{
		API:                  served.API,
		Etcd:                 s.controlPlane.etcd.get().Client(),
		Listener:             listener,
		AdvertiseAddress:     s.cluster.AdvertisedAddr(),
		ServerAddresses:      s.controlPlane.servers.get().Addresses,
		ServiceCIDRs:         s.cluster.Ranges.Services(),
		PodCIDRs:             s.cluster.Ranges.Clusters(),
		AddedPodCIDRs:        s.addedRanges,
		ReservedPodCIDRs:     s.cluster.PodRanges(),
		StorageClass:         s.config.StorageClass,
		RancherLocalPath:     s.config.Node.RancherLocalPath,
		ServiceAccountIssuer: s.config.Issuer,
		APIAudiences:         s.config.APIAudiences,
		JWKSURI:              s.config.JWKSURI,
		InProcessNode:        s.inProcessNode,
		Audit:                s.auditConfig(),
		EncryptionFile:       encryption,
		AuthenticationFile:   s.config.Authentication,
		AnonymousAuth:        s.config.AnonymousAuth,
		Authentication: auth.AuthenticatorHooks{
			Resolve: s.controlPlane.users.get().Resolve, AfterRevocation: s.controlPlane.users.get().AfterRevocation,
			Authenticated: s.controlPlane.oldKeyUses.Record,
		},
		Admission:      s.admissionOptions(),
		ExtraAdmission: s.systemPodsAdmission(),
		NodePorts:      apiserver.PortRange(s.config.NodePorts),
		Replica:        s.replica(),
		Observations:   apiserver.Observations{Record: s.observers.record, Servers: s.controlPlane.servers.get().Names},
		Interceptor:    s.apiDrills(),
		SkipDrain:      s.isTrial(),
		Flags:          s.flagz(),
		Logger:         s.log,
	}
	c.LoopbackDialer = s.hostDialer()
	if s.role != RoleAPIOnly { // without a node, nothing provisions volumes
		c.StorageClassDelay = storageClassDelay
	}
	c.SetKeys(keys)
	if err = s.controlPlane.api.fill(apiserver.New(ctx, c)); err == nil {
		err = s.maintainAccess(ctx, components)
	}
	if err == nil {
		err = s.startRegistry(ctx, components)
	}
	if err == nil {
		err = s.recordAPI(ctx, served)
	}
	if err != nil {
		listener.Close()
		return err
	}
	components.Go(func() error { return s.controlPlane.api.get().Run(s.controlPlane.elections.get().UntilReleased(ctx)) })
	s.controlPlane.writeKubeconfig = sync.OnceValue(func() error { return creds.WriteKubeconfig(s.cluster.URL(), s.layout.Kubeconfig()) })
	components.Go(s.controlPlane.writeKubeconfig)
	select {
	case <-s.controlPlane.api.get().Ready():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *system) admissionOptions() admit.Options {
	c := s.config.Admission
	implied := slices.DeleteFunc(s.disabledAdmission(), func(name string) bool { return slices.Contains(c.Enable, name) })
	return admit.Options{
		Enable: c.Enable, Disable: append(implied, c.Disable...), ConfigFile: c.File,
		NotReadySeconds: new(int64(c.NotReadySeconds)), UnreachableSeconds: new(int64(c.UnreachableSeconds)),
	}
}

func (s *system) auditConfig() apiserver.Audit {
	c := s.config.Audit
	a := apiserver.Audit{
		PolicyFile: c.PolicyFile, LogFile: c.LogFile,
		LogDays: c.LogDays, LogBackups: c.LogBackups, LogMiB: c.LogMiB, WebhookFile: c.WebhookFile,
	}
	if a.LogFile == "" && a.WebhookFile == "" {
		a.LogFile = s.layout.AuditLog()
	}
	return a
}

// openServers adds this server to the list of servers in etcd, and keeps the entry up to date until ctx is cancelled.
func (s *system) openServers(ctx context.Context, components *errgroup.Group, encryptionFile string, api kubeversion.Selection) (err error) {
	own := membership.Server{Node: s.cluster.Node, Address: s.cluster.AdvertisedAddr(), Kubernetes: api, LatestKubernetes: kubeversion.Latest}
	if own.Encryption, err = membership.EncryptionDigest(encryptionFile); err != nil {
		return fmt.Errorf("encryption configuration: %w", err)
	}
	err = s.controlPlane.servers.fill(membership.OpenRegistry(ctx, s.controlPlane.etcd.get().Client(), own, s.log))
	if err != nil {
		return err
	}
	s.controlPlane.elections.set(&membership.ElectionGroup{Identity: s.cluster.Node, Log: s.log, Servers: s.controlPlane.servers.get().Count})
	components.Go(func() error { s.controlPlane.servers.get().Run(ctx); return nil })
	return nil
}

// maintainControlPlane starts etcd maintenance and scheduled snapshots.
func (s *system) maintainControlPlane(ctx context.Context, components *errgroup.Group) {
	store := s.controlPlane.etcd.get()
	components.Go(func() error { return membership.SuperviseStore(ctx, store) })
	components.Go(func() error { store.Maintain(ctx); return nil })
	s.startBackups(ctx, components)
}
