package kubelet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apiserver/pkg/server/flagz"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/hostdirs"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/node"
	nodecri "github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/nodeconfig"
	"github.com/proa-project/proa/internal/node/static"
	"github.com/proa-project/proa/internal/node/stats"
)

// Config holds a node's settings and its dependencies on other components.
type Config struct {
	Layout       layout.Layout
	Cluster      config.Cluster
	Settings     *nodeconfig.Settings
	Kube         *kubeclient.Set
	Runtime      Runtime
	Certificates Certificates
	Log          *slog.Logger

	Paths hostdirs.Paths
	// StandardCgroup asks for the kubelet's /kubepods, which only one node per host can have.
	StandardCgroup      bool
	SeccompDir          string
	RancherLocalPath    bool   // also provision for the classes of rancher.io/local-path
	VolumesDir          string // for the data of new local-path volumes; "" means the data directory
	VolumePauseLimit    time.Duration
	CredentialProviders execute.CredentialProviders

	// Labels, Annotations, InternalIPs and PodCapacity are the initial values for the Node object.
	Labels, Annotations map[string]string
	InternalIPs         []netip.Addr
	PodCapacity         int
	ExternalIP          netip.Addr // invalid if the node has none
	// UsableIPs returns the addresses that hostNetwork pods keep when the InternalIPs change.
	UsableIPs func() []netip.Addr

	// ExtraHosts, if set, returns further lines for the /etc/hosts of pods with hostNetwork.
	ExtraHosts func() string

	StaticPodRules static.Rules
	// DefaultStaticPods enables the default manifest directory when the settings have no staticPodPath.
	DefaultStaticPods bool
	// BuiltInStaticPods is a manifest of static pods that run in addition to the user's. It may be nil.
	BuiltInStaticPods []byte

	// Listener is the TCP listener of the node's HTTPS server. AddRoutes, WithPermit, Collectors and Flags extend that server.
	Listener   net.Listener
	AddRoutes  func(*http.ServeMux)
	WithPermit map[string]http.Handler
	Collectors []prometheus.Collector
	Flags      flagz.Reader

	// KeptFiles describes what proa keeps on the disk that the user may delete. It may be nil.
	KeptFiles func() []string

	// Observe receives the probe timeouts of throttled containers. It may be nil.
	Observe observation.Recorder
	// ReadCgroup returns the resource usage of a cgroup.
	ReadCgroup func(path string) (*runtimeapi.ContainerStats, error)
	// Withdraw and CancelWithdrawal are those of shutdown.Config.
	Withdraw         func(context.Context)
	CancelWithdrawal func()
	// GoPausable runs each function in a goroutine. The functions do not run while the node agent is paused by safe
	// mode (see package safemode).
	GoPausable func(loops ...func(context.Context) error)
}

// Certificates provides the node's current certificates, which change when they are renewed.
type Certificates interface {
	ServingCert() (*tls.Certificate, error)
	// Pool returns the trusted cluster CAs.
	Pool() *x509.CertPool
	// Expires returns when the node's client certificate expires, or the zero time if the node has none.
	Expires() time.Time
}

// Runtime is a container runtime. An external runtime has only Containers, Images and ImagesDir.
type Runtime struct {
	Containers    node.Runtime
	Images        node.Images
	ImagesDir     func() string // any directory on the images' file system
	Streams       http.Handler
	PullProgress  func(image string) (progress string, pulling bool)
	CgroupMetrics stats.CgroupMetrics
	PruneCache    func(context.Context) error
	PruneRegistry func(context.Context)
}

// DialRuntime connects to an external CRI runtime. The connection is closed when ctx is cancelled.
func DialRuntime(ctx context.Context, socket, dataDir string) (Runtime, error) {
	remote, err := nodecri.Dial(socket)
	if err != nil {
		return Runtime{}, err
	}
	context.AfterFunc(ctx, func() { remote.Close() })
	return Runtime{Containers: remote, Images: remote, ImagesDir: nodecri.FindImagesDir(ctx, remote, dataDir)}, nil
}
