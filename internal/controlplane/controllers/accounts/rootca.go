package accounts

import (
	"context"
	"maps"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/informer"
)

const rootCAConfigMapName = "kube-root-ca.crt"

const descriptionKey = "kubernetes.io/description"

// description is an annotation that explains the ConfigMap.
const description = "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as the internal service IP or kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes clusters."

// CASource provides the CA bundle.
type CASource interface {
	// Bundle returns the CAs in PEM.
	Bundle() []byte
	// Changed returns a channel that is closed when the bundle may have changed.
	Changed() <-chan struct{}
}

// StaticCA is a CASource that never changes.
type StaticCA []byte

// Bundle returns s.
func (s StaticCA) Bundle() []byte { return s }

// Changed returns a channel that is never closed.
func (StaticCA) Changed() <-chan struct{} { return nil }

// RootCAConfigMap returns the ConfigMap that every namespace gets.
func RootCAConfigMap(ca CASource) *v1.ConfigMap {
	return &v1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: rootCAConfigMapName, Annotations: map[string]string{descriptionKey: description}},
		Data:       map[string]string{"ca.crt": string(ca.Bundle())},
	}
}

// NewRootCAPublisher returns a controller that publishes the bundle of ca. It restores the ConfigMap after a change or deletion.
func NewRootCAPublisher(client kubernetes.Interface, factory informer.Factory, ca CASource) (*reconcile.Loop, error) {
	namespaces := informer.Namespaces(factory).Lister()
	configMaps, cached := client.CoreV1().ConfigMaps, informer.ConfigMaps(factory).Lister()
	loop := reconcile.New("root_ca_cert_publisher", 1, configMapSyncs.measure(func(ctx context.Context, key string) error {
		ns, err := namespaces.Get(key)
		if err != nil || ns.Status.Phase == v1.NamespaceTerminating {
			return apierr.IgnoreNotFound(err)
		}
		want := RootCAConfigMap(ca)
		have, err := cached.ConfigMaps(key).Get(rootCAConfigMapName)
		switch {
		case apierrors.IsNotFound(err):
			_, err = configMaps(key).Create(ctx, want, metav1.CreateOptions{})
			if apierrors.IsAlreadyExists(err) || apierrors.HasStatusCause(err, v1.NamespaceTerminatingCause) {
				return nil
			}
			return err
		case err != nil || maps.Equal(have.Data, want.Data) && have.Annotations[descriptionKey] != "":
			return err
		}
		have = have.DeepCopy()
		have.Data = want.Data
		metav1.SetMetaDataAnnotation(&have.ObjectMeta, descriptionKey, description)
		_, err = configMaps(key).Update(ctx, have, metav1.UpdateOptions{})
		return err
	}))
	requeueOnChange(loop, ca, informer.Namespaces(factory).Informer().GetStore().ListKeys)
	loop.SetNamespaceFunc(func(key string) string { return key })
	if err := loop.Watch(informer.Namespaces(factory).Informer(), nil); err != nil {
		return nil, err
	}
	return loop, loop.Watch(informer.ConfigMaps(factory).Informer(), func(o any) []string {
		if m := o.(*v1.ConfigMap); m.Name == rootCAConfigMapName {
			return []string{m.Namespace}
		}
		return nil
	})
}

// requeueOnChange queues the keys whenever the bundle may have changed.
func requeueOnChange(loop *reconcile.Loop, ca CASource, keys func() []string) {
	changed := ca.Changed()
	loop.RunAlongside(func(ctx context.Context) {
		for {
			select {
			case <-ctx.Done():
				return
			case <-changed:
			}
			changed = ca.Changed()
			for _, key := range keys() {
				loop.Add(key)
			}
		}
	})
}
