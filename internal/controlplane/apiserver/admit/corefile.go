package admit

import (
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/warning"

	"github.com/proa-project/proa/internal/kube/corefile"
)

// Corefile rejects a Corefile that the built-in DNS servers would have to load and cannot. A cluster without the DNS
// Service has no such servers.
func Corefile(getService func(ctx context.Context, namespace, name string) (*corev1.Service, error)) admission.Interface {
	return Plugin[*corev1.ConfigMap]{Resource: corev1.Resource("configmaps"), Operations: onWrite,
		Check: func(ctx context.Context, r Request[*corev1.ConfigMap]) error {
			if r.GetNamespace() != corefile.Namespace || r.Object.Name != corefile.ConfigMap {
				return nil
			}
			switch service, err := getService(ctx, corefile.Namespace, corefile.Service); {
			case notFound(err):
				return nil
			case err != nil:
				return err
			case !corefile.ForBuiltIn(r.Object, service), r.Old != nil && corefile.ForBuiltIn(r.Old, service) && maps.Equal(r.Old.Data, r.Object.Data):
				return nil
			}
			return checkCorefile(ctx, r)
		}}
}

func checkCorefile(ctx context.Context, r Request[*corev1.ConfigMap]) error {
	blocks, err := corefile.Parse(r.Object.Data)
	if err != nil {
		return forbidField(r, field.NewPath("data").Key(corefile.Key), fmt.Sprintf(
			"%v (if this file is for CoreDNS pods instead of the built-in DNS server, annotate the ConfigMap with %s=true)", err, corefile.ExternalAnnotation))
	}
	if k := blocks[0].Kubernetes; k != nil && maps.Equal(r.Object.Data, corefile.Default(k.Domain())) {
		return nil // no user has written it
	}
	for _, text := range corefile.Warnings(blocks) {
		warning.AddWarning(ctx, "", text)
	}
	return nil
}
