package enroll

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership/etcdmember"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// JoinAsServer makes this host a server of the cluster at a.Cluster.Server, and rolls back on failure.
// store is the embedded etcd, if one was started; the caller must close it, even after an error.
func (a Applicant) JoinAsServer(ctx context.Context) (store *etcd.Store, err error) {
	at := a.Cluster.Server
	a.Config.Progress("Joining the cluster at " + at + " as a server")
	remote, local, err := join.Addresses(ctx, at)
	if err != nil {
		return store, err
	}
	if a.Config.NodeIP.IsValid() {
		local = a.Config.NodeIP
	}
	data, err := join.FetchSettings(ctx, join.Config{Server: at, Token: a.Config.Join.Token, CAHash: a.Config.Join.CAHash})
	if err != nil {
		return store, err
	}
	var got newServerSettings
	if err := json.Unmarshal(data, &got); err != nil {
		return store, fmt.Errorf("settings of the cluster: %w", err)
	}
	if err := got.Cluster.Check(at); err != nil {
		return store, err
	}
	defer func() {
		if err != nil {
			_ = etcdmember.Leave(context.WithoutCancel(ctx), store, *a.Cluster)
			err = errors.Join(err, os.RemoveAll(a.Config.Layout.PKI()), os.RemoveAll(a.Config.Layout.Etcd()), fspath.RemoveIfExists(a.Config.Layout.Cluster()))
		}
	}()
	if err := writeShared(a.Config.Layout, got.Files); err != nil {
		return store, err
	}
	api, err := a.adminAt(at)
	if err != nil {
		return store, err
	}
	pods, err := a.registerServer(ctx, api, got.Cluster.Node, remote, local)
	if err != nil {
		return store, err
	}
	defer func() {
		if err != nil {
			_ = api.CoreV1().Nodes().Delete(context.WithoutCancel(ctx), a.Cluster.Node, metav1.DeleteOptions{})
		}
	}()
	existing := got.Cluster
	*a.Cluster = config.Cluster{
		Mark: layout.CurrentMark(), ID: existing.ID, Node: a.Cluster.Node, APIPort: existing.APIPort, Ranges: existing.Ranges, Etcd: localEtcd(a.Config.Layout, existing.Etcd),
		Joined: at, Runtime: a.Cluster.Runtime, CNI: a.Cluster.CNI, Network: a.Cluster.Network,
	}
	a.Cluster.SetPodRanges(pods)
	if a.Cluster.Etcd == nil {
		a.Config.Progress("Copying the cluster's state")
		if store, err = etcdmember.Join(ctx, a.Config, a.Cluster, netip.AddrPortFrom(remote, uint16(existing.EtcdPort)), local); err != nil {
			return store, err
		}
	}
	return store, a.Cluster.Save(a.Config.Layout.Cluster())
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
func localEtcd(l layout.Layout, c *config.Etcd) *config.Etcd {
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
func (a Applicant) adminAt(url string) (kubernetes.Interface, error) {
	authority, err := pki.OpenExisting(a.Config.Layout.PKI())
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
// find each other by the addresses of their hosts. A cluster's first server does not know
// its own, so the new one writes it to the first server's Node.
func (a Applicant) registerServer(ctx context.Context, api kubernetes.Interface, first string, remote, local netip.Addr) ([]netip.Prefix, error) {
	if _, err := api.CoreV1().Nodes().Get(ctx, a.Cluster.Node, metav1.GetOptions{}); err == nil {
		return nil, fmt.Errorf("the cluster has a node %s: name this one with --node-name, or remove that one with `kubectl delete node %[1]s`", a.Cluster.Node)
	} else if !apierrors.IsNotFound(err) {
		return nil, err
	}
	node, err := a.waitForPodCIDR(ctx, api)
	if err != nil {
		return nil, err
	}
	if err := announceHost(ctx, api, a.Cluster.Node, local); err != nil {
		return nil, err
	}
	if n, err := api.CoreV1().Nodes().Get(ctx, first, metav1.GetOptions{}); err == nil && n.Annotations[podnet.MachineAnnotation] == "" {
		if err := announceHost(ctx, api, first, remote); err != nil {
			return nil, err
		}
	}
	return config.ParseRanges(node.Spec.PodCIDRs)
}

func announceHost(ctx context.Context, api kubernetes.Interface, node string, addr netip.Addr) error {
	patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, podnet.MachineAnnotation, addr)
	_, err := api.CoreV1().Nodes().Patch(ctx, node, types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{})
	return err
}
