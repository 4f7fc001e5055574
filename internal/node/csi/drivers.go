package csi

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	pb "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"

	"github.com/proa-project/proa/internal/kube/hostdirs"
	"github.com/proa-project/proa/internal/node/plugins"
)

// driver is a CSI driver that has registered.
type driver struct {
	name         string
	endpoint     string
	conn         *grpc.ClientConn
	node         pb.NodeClient
	capabilities map[pb.NodeServiceCapability_RPC_Type]bool
}

// connect creates a client for a driver. It does not block, because gRPC connects lazily on the first call.
func connect(name, endpoint string) (*driver, error) {
	conn, err := plugins.Dial(endpoint)
	if err != nil {
		return nil, err
	}
	return &driver{name: name, endpoint: endpoint, conn: conn, node: pb.NewNodeClient(conn)}, nil
}

// loadCapabilities asks the driver what it supports.
func (d *driver) loadCapabilities(ctx context.Context) error {
	resp, err := d.node.NodeGetCapabilities(ctx, &pb.NodeGetCapabilitiesRequest{})
	if err != nil {
		return fmt.Errorf("capabilities of %s: %w", d.name, err)
	}
	d.capabilities = map[pb.NodeServiceCapability_RPC_Type]bool{}
	for _, c := range resp.GetCapabilities() {
		d.capabilities[c.GetRpc().GetType()] = true
	}
	return nil
}

func (d *driver) supportsStaging() bool {
	return d.capabilities[pb.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME]
}

// pathFor translates a host path below Config.Plugins or Config.Pods to the path that the CSI driver sees. A driver
// whose socket is in /var/lib/kubelet is assumed to see only that directory, so it gets the equivalent path there.
// Other drivers get the path unchanged.
func (m *Manager) pathFor(d *driver, path string) string {
	kubelet := m.cfg.Kubelet
	if m.cfg.Root != "" && strings.HasPrefix(d.endpoint, m.cfg.Root+hostdirs.Kubelet+"/") {
		kubelet = hostdirs.Kubelet
	} else if kubelet == "" || !strings.HasPrefix(d.endpoint, kubelet+"/") {
		return path
	}
	for name, dir := range map[string]string{"plugins": m.cfg.Plugins, "pods": m.cfg.Pods} {
		if rest, below := strings.CutPrefix(path, dir+"/"); below {
			return filepath.Join(kubelet, name, rest)
		}
	}
	return path
}

// drivers are the registered drivers, by name.
type drivers struct {
	mu    sync.Mutex
	known map[string]*driver
}

// get returns a driver, or upstream's error when it is not registered (yet).
func (s *drivers) get(name string) (*driver, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.known[name]; d != nil {
		return d, nil
	}
	return nil, fmt.Errorf("driver name %s not found in the list of registered CSI drivers", name)
}

// names returns the names of the registered drivers, sorted.
func (s *drivers) names() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.known))
}

// add registers a driver, replacing any with the same name: during an upgrade, the old and new instances overlap.
func (s *drivers) add(d *driver) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.known[d.name]; old != nil {
		old.conn.Close()
	}
	if s.known == nil {
		s.known = map[string]*driver{}
	}
	s.known[d.name] = d
}

// remove unregisters the driver unless it has re-registered at another endpoint, and reports whether it was removed.
func (s *drivers) remove(name, endpoint string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.known[name]
	if d == nil || d.endpoint != endpoint {
		return false
	}
	d.conn.Close()
	delete(s.known, name)
	return true
}
