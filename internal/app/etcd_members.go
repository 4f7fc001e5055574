package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership/servers"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/kube/informer"
)

// defaultEtcdPort is where a server's etcd listens for the other members, unless the port is in use.
const defaultEtcdPort = 2380

// membersInterval is how often etcd's members are compared with the nodes.
const membersInterval = 10 * time.Second

// openToPeers lets the etcd members of other servers connect, now and after each start. It
// returns the port.
func (s *server) openToPeers() (int, error) {
	s.savingCluster.Lock()
	defer s.savingCluster.Unlock()
	c, err := readCluster(s.layout.Cluster())
	if err != nil || c.EtcdPort != 0 {
		return c.EtcdPort, err
	}
	if err := pki.KeepEtcd(s.layout.PKI(), s.etcdRun()); err != nil {
		return 0, fmt.Errorf("keep the keys of etcd: %w", err)
	}
	l, port, err := listenForPeers()
	if err != nil {
		return 0, err
	}
	c.EtcdPort = port
	if err := c.save(s.layout.Cluster()); err != nil {
		l.Close()
		return 0, err
	}
	return port, s.etcd.ServePeers(l)
}

// listenForPeers listens at defaultEtcdPort, or at a free port.
func listenForPeers() (l net.Listener, port int, err error) {
	if l, err = net.Listen("tcp", ":"+strconv.Itoa(defaultEtcdPort)); err != nil {
		l, err = net.Listen("tcp", ":0")
	}
	if err != nil {
		return nil, 0, fmt.Errorf("listen for other servers: %w", err)
	}
	return l, l.Addr().(*net.TCPAddr).Port, nil
}

func (s *server) etcdRun() string { return filepath.Join(s.layout.Run, "etcd") }

// etcdPeers returns how the embedded etcd and those of other servers connect.
func (s *server) etcdPeers() (*etcd.Peers, error) {
	files, err := pki.OpenEtcd(s.layout.PKI(), s.etcdRun())
	if err != nil {
		return nil, fmt.Errorf("keys of etcd: %w", err)
	}
	p := &etcd.Peers{CAFile: files.CA, CertFile: files.Cert, KeyFile: files.Key, ServerName: pki.EtcdServerName}
	if p.TLS, err = files.TLS(); err != nil {
		return nil, fmt.Errorf("keys of etcd: %w", err)
	}
	if port := s.cluster.EtcdPort; port != 0 {
		if p.Listener, err = net.Listen("tcp", ":"+strconv.Itoa(port)); err != nil {
			return nil, fmt.Errorf("listen for the etcd members of other servers: %w", err)
		}
	}
	return p, nil
}

// removeMembers takes the etcd members of deleted nodes out of the cluster, until ctx ends.
func (s *server) removeMembers(ctx context.Context, shared informer.Factory) error {
	nodes := informer.Nodes(shared)
	deleted := make(chan string)
	registration, err := nodes.Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{DeleteFunc: func(o any) {
		key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(o)
		if err != nil {
			return
		}
		select {
		case deleted <- key:
		case <-ctx.Done():
		}
	}})
	if err != nil {
		return err
	}
	if !cache.WaitFor(ctx, "", registration.HasSyncedChecker()) {
		return nil
	}
	remove := func(name string) {
		if err := s.etcd.RemoveMember(ctx, name); err != nil && ctx.Err() == nil {
			s.log.Warn("A deleted node is still a member of etcd; delete it again when the other servers are up", "node", name, "err", err)
		}
	}
	ticker := time.NewTicker(membersInterval)
	defer ticker.Stop()
	for {
		select {
		case name := <-deleted:
			remove(name)
		case <-ticker.C: // for nodes that were deleted while no server was the leader
			alive, _ := s.servers.Servers()
			for _, name := range s.etcd.Members() {
				if _, err := nodes.Lister().Get(name); apierrors.IsNotFound(err) && !slices.ContainsFunc(alive, func(a servers.Server) bool { return a.Node == name }) {
					remove(name)
				}
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// superviseEtcd returns an error when the embedded etcd stops, until ctx ends.
func (s *server) superviseEtcd(ctx context.Context) error {
	select {
	case <-s.etcd.Done():
		return errors.New("etcd has stopped. If this server was taken out of the cluster, `proa down --purge` removes what is left here")
	case <-ctx.Done():
		return nil
	}
}

// leave takes this server out of the cluster's etcd.
func (s *server) leave(ctx context.Context) error {
	if s.etcd == nil || s.cluster.Etcd != nil {
		return nil
	}
	return s.etcd.RemoveMember(ctx, s.cluster.Node)
}
