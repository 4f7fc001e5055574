package csi

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"sync"

	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	events "k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/sys/blocking"
	"github.com/proa-project/proa/internal/sys/sepolicy"
)

// Path components that match the kubelet's.
const (
	PluginDir   = "kubernetes.io~csi" // subdirectory of a pod's volumes directory
	pluginName  = "kubernetes.io/csi" // subdirectory of Config.Plugins
	globalMount = "globalmount"
	mountDir    = "mount"
	deviceFile  = "dev"
)

// Config configures a Manager. Log may be nil.
type Config struct {
	Node    string // name of this node
	Plugins string // directory in which volumes are staged
	Pods    string // parent of the pod directories
	// Kubelet is an optional directory in which Plugins and Pods are bind-mounted as "plugins" and "pods".
	Kubelet string
	// Root is the node's root filesystem, which always has /var/lib/kubelet; "" if it is the host's.
	Root   string
	Client kubernetes.Interface
	Events events.EventRecorder
	// FailPod terminates a pod with the given status reason and message.
	FailPod func(pod types.UID, reason, message string)
	Log     *slog.Logger
}

// Manager keeps track of the CSI drivers of this node and calls them to mount volumes. Its methods
// may be called concurrently.
type Manager struct {
	cfg       Config
	drivers   drivers
	fileLabel func() (string, error) // sepolicy.FileLabel, except in tests

	reporting   sync.Mutex             // serializes the writes of the Node's volumesInUse
	driverLocks blocking.Locks[string] // by driver name; keeps KeepReported from reporting a driver that has just left
	stale       chan struct{}          // wakes KeepReported

	// locks prevents unstaging a volume for one pod while it is being published for another.
	locks blocking.Locks[volumeID]

	mu     sync.Mutex
	staged map[volumeID]bool // volumes staged since this process started
}

// New creates a Manager. It knows no drivers until they register.
func New(c Config) (*Manager, error) {
	if c.Node == "" || c.Plugins == "" || c.Pods == "" || c.Client == nil || c.Events == nil || c.FailPod == nil {
		return nil, errors.New("CSI: Node, Plugins, Pods, Client, Events and FailPod are required")
	}
	c.Log = cmp.Or(c.Log, slog.Default())
	return &Manager{cfg: c, fileLabel: sepolicy.FileLabel, staged: map[volumeID]bool{}, stale: make(chan struct{}, 1)}, nil
}

// users returns the records of the pods that use the volume, by the directory in which it is published.
func (m *Manager) users(v volumeID) (map[string]*record, error) {
	all, err := records(filepath.Join(m.cfg.Pods, "*", "volumes", PluginDir, "*"))
	maps.DeleteFunc(all, func(_ string, r *record) bool { return r.volumeID() != v })
	return all, err
}

// requiresAttachment reports whether volumes of the driver must be attached to the node first. The default is
// true, even if there is no CSIDriver object.
func requiresAttachment(d *storagev1.CSIDriver) bool {
	return d == nil || d.Spec.AttachRequired == nil || *d.Spec.AttachRequired
}

// driverObject returns the CSIDriver object, or nil if there is none.
func (m *Manager) driverObject(ctx context.Context, name string) (*storagev1.CSIDriver, error) {
	d, err := m.cfg.Client.StorageV1().CSIDrivers().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return d, err
}
