package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/cli"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// joinAsServer makes this machine a server of the cluster at s.cluster.Server. What it writes
// is removed again if that fails.
func (s *server) joinAsServer(ctx context.Context) (err error) {
	at := s.cluster.Server
	s.config.Progress("Joining the cluster at " + at + " as a server")
	remote, local, err := join.Addresses(ctx, at)
	if err != nil {
		return err
	}
	if s.config.NodeIP.IsValid() {
		local = s.config.NodeIP
	}
	data, err := join.FetchSettings(ctx, join.Config{Server: at, Token: s.config.Join.Token, CAHash: s.config.Join.CAHash})
	if err != nil {
		return err
	}
	var got newServerSettings
	if err := json.Unmarshal(data, &got); err != nil {
		return fmt.Errorf("settings of the cluster: %w", err)
	}
	if err := got.Cluster.Check(at); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = s.leave(context.WithoutCancel(ctx))
			err = errors.Join(err, os.RemoveAll(s.layout.PKI()), os.RemoveAll(s.layout.Etcd()), removeIfThere(s.layout.Cluster()))
		}
	}()
	if err := writeShared(s.layout, got.Files); err != nil {
		return err
	}
	api, err := s.adminAt(at)
	if err != nil {
		return err
	}
	pods, err := s.registerServer(ctx, api, got.Cluster.Node, remote, local)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = api.CoreV1().Nodes().Delete(context.WithoutCancel(ctx), s.cluster.Node, metav1.DeleteOptions{})
		}
	}()
	existing := got.Cluster
	s.cluster = cluster{
		Mark: layout.CurrentMark(), ID: existing.ID, Node: s.cluster.Node, APIPort: existing.APIPort, Ranges: existing.Ranges, Etcd: localEtcd(s.layout, existing.Etcd),
		Joined: at, Runtime: s.cluster.Runtime, CNI: s.cluster.CNI,
	}
	s.cluster.setPodRanges(pods)
	if s.cluster.Etcd == nil {
		s.config.Progress("Copying the cluster's state")
		if err := s.joinEtcd(ctx, netip.AddrPortFrom(remote, uint16(existing.EtcdPort)), local); err != nil {
			return err
		}
	}
	return s.cluster.save(s.layout.Cluster())
}

func removeIfThere(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func writeShared(l layout.Layout, files map[string][]byte) error {
	if err := os.MkdirAll(l.PKI(), 0o700); err != nil {
		return err
	}
	for name, data := range files {
		if !filepath.IsLocal(name) {
			return fmt.Errorf("settings of the cluster: bad name %q", name)
		}
		if err := atomicfile.Write(filepath.Join(l.Data, name), data, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// localEtcd returns the configuration of an external etcd with the paths of the copied files.
func localEtcd(l layout.Layout, c *cli.EtcdConfig) *cli.EtcdConfig {
	if c == nil {
		return nil
	}
	local := *c
	for _, path := range []*string{&local.CAFile, &local.CertFile, &local.KeyFile} {
		if *path != "" {
			*path = filepath.Join(l.Data, *path)
		}
	}
	return &local
}

// adminAt returns an administrator's client for another server.
func (s *server) adminAt(url string) (kubernetes.Interface, error) {
	authority, err := pki.OpenExisting(s.layout.PKI())
	if err != nil {
		return nil, err
	}
	admin, err := authority.Client("proa:new-server", "system:masters")
	if err != nil {
		return nil, err
	}
	config := join.ServerConfig(url, authority.CertPEM())
	if config.CertData, config.KeyData, err = pki.PEM(admin); err != nil {
		return nil, err
	}
	return kubernetes.NewForConfig(config)
}

// registerServer creates this server's Node and returns its ranges of pod addresses. Nodes
// find each other by the addresses of their machines. A cluster's first server does not know
// its own, so the new one writes it to the first server's Node.
func (s *server) registerServer(ctx context.Context, api kubernetes.Interface, first string, remote, local netip.Addr) ([]netip.Prefix, error) {
	if _, err := api.CoreV1().Nodes().Get(ctx, s.cluster.Node, metav1.GetOptions{}); err == nil {
		return nil, fmt.Errorf("the cluster has a node %s: name this one with --node-name, or remove that one with `kubectl delete node %[1]s`", s.cluster.Node)
	} else if !apierrors.IsNotFound(err) {
		return nil, err
	}
	node, err := s.waitForPodCIDR(ctx, api)
	if err != nil {
		return nil, err
	}
	if err := announceMachine(ctx, api, s.cluster.Node, local); err != nil {
		return nil, err
	}
	if n, err := api.CoreV1().Nodes().Get(ctx, first, metav1.GetOptions{}); err == nil && n.Annotations[podnet.MachineAnnotation] == "" {
		if err := announceMachine(ctx, api, first, remote); err != nil {
			return nil, err
		}
	}
	return parseRanges(node.Spec.PodCIDRs)
}

func announceMachine(ctx context.Context, api kubernetes.Interface, node string, addr netip.Addr) error {
	patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, podnet.MachineAnnotation, addr)
	_, err := api.CoreV1().Nodes().Patch(ctx, node, types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{})
	return err
}

// joinEtcd starts the embedded etcd as a member of the cluster with a member at remote.
func (s *server) joinEtcd(ctx context.Context, remote netip.AddrPort, local netip.Addr) error {
	c, err := s.etcdConfig()
	if err != nil {
		return err
	}
	c.MustExist = false
	if c.Peers.Listener, s.cluster.EtcdPort, err = listenForPeers(); err != nil {
		return err
	}
	s.etcd, err = etcd.Join(ctx, c, "https://"+remote.String(), "https://"+netip.AddrPortFrom(local, uint16(s.cluster.EtcdPort)).String())
	return err
}
