package apiserver

import (
	"context"
	"fmt"
	"io"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/initializer"
	"k8s.io/apiserver/pkg/admission/plugin/namespace/lifecycle"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/controlplane/apiserver/admit"
	"github.com/proa-project/proa/internal/controlplane/apiserver/objects"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/quota"
)

// admission returns the admission chain for all writes: the mandatory plugins, then the selected ones in upstream's order.
func (s *Server) admission(a authorizer.Authorizer) (admission.Interface, error) {
	settings, err := admit.Load(s.config.Admission)
	if err != nil {
		return nil, err
	}
	created, err := s.policyPlugins(a, settings)
	if err != nil {
		return nil, err
	}
	maps.Copy(created, s.simplePlugins(a, settings))
	chain := append(s.mandatoryPlugins(a), s.config.ExtraAdmission...)
	for _, name := range settings.Plugins {
		if s.config.API.Lacks(kubeversion.Plugin, name) {
			continue
		}
		if parts, ok := created[name]; ok {
			chain = append(chain, parts...)
			continue
		}
		plugin, err := s.newPlugin(name, settings)
		if err != nil {
			return nil, fmt.Errorf("admission plugin %s: %w", name, err)
		}
		chain = append(chain, plugin)
	}
	return withReinvocation(admission.NewChainHandler(append(chain, admit.NewPatternLimit())...))
}

// withReinvocation wraps the admission chain so that mutating plugins run again after a webhook or policy changes the
// object. For example, an injected sidecar then gets the service account token mount and default limits too.
func withReinvocation(chain admission.Interface) (admission.Interface, error) {
	// Register the whole chain as one plugin, because k8s.io/apiserver reinvokes only registered plugins.
	const name = "chain"
	plugins := admission.NewPlugins()
	plugins.Register(name, func(io.Reader) (admission.Interface, error) { return chain, nil })
	noConfig, err := admission.ReadAdmissionConfiguration(nil, "", nil)
	if err != nil {
		return nil, err
	}
	return plugins.NewFromPlugins([]string{name}, noConfig, admission.PluginInitializers{}, nil)
}

// informedNode returns a getter that reads a node from the informer cache shared with the scheduler, which is cheaper
// than a storage read. It falls back to storage on a cache miss.
func (s *Server) informedNode() func(context.Context, string) (*corev1.Node, error) {
	nodes, stored := informer.Nodes(s.Informers()).Lister(), getter[*corev1.Node](s, "nodes")
	return func(ctx context.Context, name string) (*corev1.Node, error) {
		if node, err := nodes.Get(name); err == nil {
			return node, nil
		}
		return stored(ctx, name)
	}
}

// quotaPlugin returns the ResourceQuota plugin. It is the last of the chain, so that a request that another plugin
// rejects is not counted.
func (s *Server) quotaPlugin(c *admit.Settings) (admission.Interface, error) {
	plugin, counts, err := admit.ResourceQuota(c.Quota, time.Now, quota.ResourceClaims{
		Classes: func() ([]*resourceapi.DeviceClass, error) {
			return list[*resourceapi.DeviceClass](context.Background(), s, "deviceclasses.resource.k8s.io", "")
		},
		Claims: func(namespace string) ([]*resourceapi.ResourceClaim, error) {
			return list[*resourceapi.ResourceClaim](context.Background(), s, "resourceclaims.resource.k8s.io", namespace)
		},
		Pod: func(namespace, name string) (*corev1.Pod, error) {
			return namespaced[*corev1.Pod](s, "pods")(context.Background(), namespace, name)
		},
		Now: time.Now,
	}, s.config.API.Lacks(kubeversion.Plugin, "QuotaOfPodResources"))
	if err != nil {
		return nil, err
	}
	client := admit.QuotaClient(s.client, informer.ResourceQuotas(s.Informers()).Lister())
	initializer.New(client, nil, s.informers, nil, nil, nil, s.stopped, nil).Initialize(plugin)
	plugin.SetQuotaConfiguration(counts)
	return plugin, plugin.ValidateInitialization()
}

// namespaceLifecycle rejects the creation of objects in a namespace that does not exist or is being deleted.
func (s *Server) namespaceLifecycle() (admission.Interface, error) {
	l, err := lifecycle.NewLifecycle(sets.New(metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic))
	if err != nil {
		return nil, err
	}
	initializer.New(s.client, nil, s.informers, nil, nil, nil, nil, nil).Initialize(l)
	return l, l.ValidateInitialization()
}

// list returns the objects of a resource from the server's storage. Do not call list or the helpers below before New has
// returned, because the stores are created after the admission chain.
func list[T runtime.Object](ctx context.Context, s *Server, resource, namespace string) ([]T, error) {
	return objects.List[T](ctx, s.stores[resource], namespace)
}

func lister[T runtime.Object](s *Server, resource string) func(context.Context) ([]T, error) {
	return func(ctx context.Context) ([]T, error) { return list[T](ctx, s, resource, "") }
}

func getter[T runtime.Object](s *Server, resource string) func(context.Context, string) (T, error) {
	return func(ctx context.Context, name string) (T, error) {
		return objects.Get[T](ctx, s.stores[resource], "", name)
	}
}

func namespaced[T runtime.Object](s *Server, resource string) func(context.Context, string, string) (T, error) {
	return func(ctx context.Context, namespace, name string) (T, error) {
		return objects.Get[T](ctx, s.stores[resource], namespace, name)
	}
}
