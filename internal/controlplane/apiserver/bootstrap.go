package apiserver

import (
	"context"
	"encoding/json"
	"maps"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/controlplane/apiserver/authn"
	"github.com/proa-project/proa/internal/controlplane/apiserver/authz"
	"github.com/proa-project/proa/internal/controlplane/apiserver/scheduling"
	"github.com/proa-project/proa/internal/kube/localpath"
)

// systemNamespaces are created in every cluster.
var systemNamespaces = []string{metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic, corev1.NamespaceNodeLease}

// bootstrapWorkers is the number of concurrent writes; etcd batches them into one disk commit.
const bootstrapWorkers = 16

// bootstrap creates the objects that must exist before the first client connects.
func (s *Server) bootstrap(ctx context.Context) error {
	d := storeClient{s}
	g, gctx := errgroup.WithContext(ctx)
	for _, name := range systemNamespaces {
		g.Go(func() error {
			return ensure(gctx, d, "namespaces", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, nil)
		})
	}
	g.Go(func() error { return s.ensureServiceCIDR(gctx) })
	g.Go(func() error { return s.syncKubernetesService(gctx) })
	g.Go(func() error { return ensure(gctx, d, "storageclasses.storage.k8s.io", localpath.StorageClass(), nil) })
	for _, class := range scheduling.SystemPriorityClasses() {
		g.Go(func() error { return ensure(gctx, d, "priorityclasses.scheduling.k8s.io", class, nil) })
	}
	g.Go(func() error { return s.publishAuthenticationConfig(gctx) })
	return g.Wait()
}

// authenticationConfigMap names the ConfigMap that lists the CAs and headers that extension API servers should trust.
// Its name and keys must match upstream's, because k8s.io/apiserver reads them.
const authenticationConfigMap = "extension-apiserver-authentication"

func (s *Server) publishAuthenticationConfig(ctx context.Context) error {
	keys := s.trusted.Load()
	data := map[string]string{"client-ca-file": string(keys.ClientCA)}
	if p := keys.Proxy; len(p.CA) > 0 {
		data["requestheader-client-ca-file"] = string(p.CA)
		for key, list := range map[string][]string{
			"requestheader-allowed-names": {p.Name}, "requestheader-username-headers": authn.UserHeaders, "requestheader-uid-headers": authn.UIDHeaders,
			"requestheader-group-headers": authn.GroupHeaders, "requestheader-extra-headers-prefix": authn.ExtraHeaderPrefixes,
		} {
			text, err := json.Marshal(list)
			if err != nil {
				return err
			}
			data[key] = string(text)
		}
	}
	return ensure(ctx, storeClient{s}, "configmaps", &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: authenticationConfigMap}, Data: data},
		func(have *corev1.ConfigMap) bool {
			changed := !maps.Equal(have.Data, data)
			have.Data = data
			return changed
		})
}

// bootstrapRoles creates the default roles and bindings, and restores what is missing from existing ones.
func (s *Server) bootstrapRoles(ctx context.Context) error {
	d := storeClient{s}
	roles, bindings := authz.DefaultClusterRoles(), authz.DefaultClusterRoleBindings()
	g, writing := errgroup.WithContext(ctx)
	g.SetLimit(bootstrapWorkers)
	for _, want := range roles {
		g.Go(func() error {
			return ensure(writing, d, "clusterroles.rbac.authorization.k8s.io", &want, func(have *rbacv1.ClusterRole) bool {
				return authz.ReconcileClusterRole(have, &want)
			})
		})
	}
	for _, want := range bindings {
		g.Go(func() error { return ensureBinding(writing, d, &want) })
	}
	for _, want := range authz.DefaultRoles() {
		g.Go(func() error {
			return ensure(writing, d, "roles.rbac.authorization.k8s.io", &want, func(have *rbacv1.Role) bool { return authz.ReconcileRole(have, &want) })
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return s.awaitRoles(ctx, roles, bindings)
}

// ensureBinding reconciles a default binding. A stored binding that refers to the wrong role is recreated, because
// roleRef is immutable.
func ensureBinding(ctx context.Context, d storeClient, want *rbacv1.ClusterRoleBinding) error {
	const resource = "clusterrolebindings.rbac.authorization.k8s.io"
	var wrong *rbacv1.ClusterRoleBinding
	err := ensure(ctx, d, resource, want, func(have *rbacv1.ClusterRoleBinding) bool {
		if have.RoleRef != want.RoleRef && authz.IsAutoUpdated(have) {
			wrong = have
			return false
		}
		return authz.ReconcileBinding(have, want)
	})
	if err != nil || wrong == nil {
		return err
	}
	if err := d.deleteUnchanged(ctx, resource, wrong); err != nil {
		return err
	}
	if _, err := d.create(ctx, resource, want.DeepCopy(), &metav1.CreateOptions{}); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}

// awaitRoles blocks until the roles and bindings appear in the authorizer's informer caches.
func (s *Server) awaitRoles(ctx context.Context, roles []rbacv1.ClusterRole, bindings []rbacv1.ClusterRoleBinding) error {
	return poll(ctx, func() bool {
		for i := range roles {
			if _, err := s.rbac.ClusterRoles.Get(roles[i].Name); err != nil {
				return false
			}
		}
		for i := range bindings {
			if _, err := s.rbac.ClusterRoleBindings.Get(bindings[i].Name); err != nil {
				return false
			}
		}
		return true
	})
}
