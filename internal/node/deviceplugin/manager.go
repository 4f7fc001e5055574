package deviceplugin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	pb "k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1"

	"github.com/proa-project/proa/internal/kube/contain"
)

// Socket is the name of the registration socket in Config.Dir.
const Socket = "kubelet.sock"

// stoppedCapacityPeriod is how long the devices of a stopped plugin still count as capacity, as
// upstream. They are not allocatable.
const stoppedCapacityPeriod = 5 * time.Minute

// Config holds the dependencies and settings of a Manager.
type Config struct {
	Dir   string // directory of the registration socket and of the plugins' sockets
	State string // file that allocations are kept in
	// Active reports whether a pod may still use its devices.
	Active func(types.UID) bool
	// Changed is called with the resources of all plugins whenever they change.
	Changed func(capacity, allocatable v1.ResourceList)
	Log     *slog.Logger // default slog.Default
}

// Manager keeps track of device plugins and allocates their devices to pods. It is safe for
// concurrent use.
type Manager struct {
	pb.UnimplementedRegistrationServer
	cfg   Config
	tasks sync.WaitGroup

	admission sync.Mutex // held while a pod is admitted, so that no two get the same device

	mu      sync.Mutex
	ctx     context.Context // Run's context; nil until Run is called
	plugins map[string]*plugin
	pods    map[types.UID]podDevices
}

// New returns a Manager with the allocations of earlier runs. It accepts no plugins before Run.
func New(cfg Config) (*Manager, error) {
	if cfg.Dir == "" || cfg.State == "" || cfg.Active == nil || cfg.Changed == nil {
		return nil, errors.New("device plugins: Dir, State, Active and Changed are required")
	}
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	m := &Manager{cfg: cfg, plugins: map[string]*plugin{}, pods: map[types.UID]podDevices{}}
	return m, m.load()
}

// Run serves registrations until ctx is canceled.
func (m *Manager) Run(ctx context.Context) error {
	m.mu.Lock()
	m.ctx = ctx
	for _, p := range m.plugins {
		m.removeCapacityLater(p)
	}
	known := len(m.plugins) > 0
	m.mu.Unlock()
	if known {
		m.report()
	}
	defer m.tasks.Wait()
	listener, err := m.listen()
	if err != nil {
		m.cfg.Log.Warn("Device plugins cannot register", "dir", m.cfg.Dir, "err", err)
		<-ctx.Done()
		return nil
	}
	server := grpc.NewServer()
	pb.RegisterRegistrationServer(server, m)
	stop := context.AfterFunc(ctx, server.Stop)
	defer stop()
	if err := server.Serve(listener); err != nil && ctx.Err() == nil {
		return fmt.Errorf("device plugin registration: %w", err)
	}
	return nil
}

// listen creates the registration socket. It removes all old sockets first, which signals running plugins to register
// again.
func (m *Manager) listen() (net.Listener, error) {
	if err := os.MkdirAll(m.cfg.Dir, 0o750); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(m.cfg.Dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if entry.Type()&os.ModeSocket == 0 {
			continue
		}
		if err := os.Remove(filepath.Join(m.cfg.Dir, entry.Name())); err != nil {
			return nil, err
		}
	}
	return net.Listen("unix", filepath.Join(m.cfg.Dir, Socket))
}

// Register implements the registration service, which plugins call.
func (m *Manager) Register(_ context.Context, r *pb.RegisterRequest) (*pb.Empty, error) {
	if !slices.Contains(pb.SupportedVersions[:], r.GetVersion()) {
		return nil, fmt.Errorf("requested API version %q is not supported by kubelet. Supported version is %q", r.GetVersion(), pb.SupportedVersions)
	}
	if !isExtendedResource(r.GetResourceName()) {
		return nil, fmt.Errorf("the ResourceName %q is invalid", r.GetResourceName())
	}
	if r.GetEndpoint() == "" || r.GetEndpoint() != filepath.Base(r.GetEndpoint()) {
		return nil, fmt.Errorf("the endpoint %q is not the name of a socket in %s", r.GetEndpoint(), m.cfg.Dir)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	ctx, cancel := context.WithCancel(m.ctx)
	p := &plugin{resource: r.GetResourceName(), socket: filepath.Join(m.cfg.Dir, r.GetEndpoint()), options: r.GetOptions(), cancel: cancel}
	if old := m.plugins[p.resource]; old != nil {
		old.stop()
		p.devices = old.devices
	}
	m.plugins[p.resource] = p
	m.tasks.Go(func() { m.watch(ctx, p) })
	return &pb.Empty{}, nil
}

// isExtendedResource reports whether plugins may offer a resource of that name.
func isExtendedResource(name string) bool {
	domain, _, qualified := strings.Cut(name, "/")
	return qualified && !strings.HasSuffix("."+domain, ".kubernetes.io") && len(validation.IsQualifiedName(name)) == 0 &&
		len(validation.IsQualifiedName(v1.DefaultResourceRequestsPrefix+name)) == 0
}

// watch keeps the plugin's devices up to date until the plugin stops or is replaced.
func (m *Manager) watch(ctx context.Context, p *plugin) {
	m.cfg.Log.Info("Device plugin registered", "resource", p.resource, "socket", p.socket)
	err := p.watch(ctx, func(devices map[string]bool) {
		m.mu.Lock()
		p.devices = devices
		m.mu.Unlock()
		m.publish(p.resource, m.save, m.report)
	})
	m.mu.Lock()
	stopped := m.plugins[p.resource] == p && ctx.Err() == nil
	if stopped {
		p.stop()
		for id := range p.devices {
			p.devices[id] = false
		}
		m.removeCapacityLater(p)
	}
	m.mu.Unlock()
	if stopped {
		m.cfg.Log.Warn("Device plugin stopped", "resource", p.resource, "err", err)
		m.publish(p.resource, m.report)
	}
}

// removeCapacityLater removes the devices of a plugin that does not register again within
// stoppedCapacityPeriod. The caller holds m.mu.
func (m *Manager) removeCapacityLater(p *plugin) {
	ctx := m.ctx
	if ctx.Err() != nil {
		return
	}
	m.tasks.Go(func() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(stoppedCapacityPeriod):
		}
		m.mu.Lock()
		replaced := m.plugins[p.resource] != p
		if !replaced {
			p.devices = nil // reported as zero, since the node's status keeps resources that are not reported
		}
		m.mu.Unlock()
		if !replaced {
			m.publish(p.resource, m.save, m.report)
		}
	})
}

// publish runs the steps that propagate a change of a resource's devices. A panic skips its step until the next change.
func (m *Manager) publish(name string, steps ...func()) {
	for _, step := range steps {
		contain.Do("deviceplugin", name, step)
	}
}

// report passes the resources of all plugins to Config.Changed.
func (m *Manager) report() { m.cfg.Changed(m.resources()) }

func (m *Manager) resources() (capacity, allocatable v1.ResourceList) {
	capacity, allocatable = v1.ResourceList{}, v1.ResourceList{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, p := range m.plugins {
		healthy := 0
		for _, ok := range p.devices {
			if ok {
				healthy++
			}
		}
		capacity[v1.ResourceName(name)] = *resource.NewQuantity(int64(len(p.devices)), resource.DecimalSI)
		allocatable[v1.ResourceName(name)] = *resource.NewQuantity(int64(healthy), resource.DecimalSI)
	}
	return capacity, allocatable
}
