package authz

import (
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"
	"k8s.io/apiserver/pkg/authorization/path"
	"k8s.io/apiserver/pkg/authorization/union"
)

// New returns the authorizer of all requests. It asks in turn for superusers, for what
// every user may do, the node authorizer, and RBAC. Their names are in the reasons of denials.
func New(node *Node, rbac *RBAC) (authorizer.Authorizer, error) {
	public, err := path.NewAuthorizer([]string{"/healthz", "/livez", "/readyz", "/version"})
	if err != nil {
		return nil, err
	}
	return union.New(
		union.NamedAuthorizer{AuthorizerName: "kubernetes.io/system-privileged-group", Authorizer: authorizerfactory.NewPrivilegedGroups(user.SystemPrivilegedGroup)},
		union.NamedAuthorizer{AuthorizerName: "public", Authorizer: public},
		union.NamedAuthorizer{AuthorizerName: "node", Authorizer: node},
		union.NamedAuthorizer{AuthorizerName: "rbac", Authorizer: rbac},
	)
}
