// Package rbac describes the resources of rbac.authorization.k8s.io: roles and their bindings.
package rbac

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resources of the group.
func Resources() []resource.Resource {
	return []resource.Resource{
		roles(),
		roleBindings(),
		clusterRoles(),
		clusterRoleBindings(),
	}
}
