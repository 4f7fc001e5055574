// Package identity defines the users that a server's built-in components act as. They have upstream's names and groups,
// because roles, admission policies and audit rules match on those. They have no credentials: the in-process transport
// passes them to the API server as values.
package identity

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	"k8s.io/apiserver/pkg/authentication/user"
)

// DeniedMessage is logged when a component's role does not allow one of its requests.
const DeniedMessage = "A built-in component lacks a permission; restart the server to restore the default roles"

// Component is the user of a component that runs in the API server's process.
type Component struct{ user.DefaultInfo }

// IsBuiltIn reports whether u is a component in this process. It is false for a client that has or impersonates the
// same name.
func IsBuiltIn(u user.Info) bool {
	_, is := u.(*Component)
	return is
}

// APIServer returns the API server's own user, which has all permissions.
func APIServer() *Component { return component(user.APIServerUser, user.SystemPrivilegedGroup) }

// Scheduler returns the scheduler's user.
func Scheduler() *Component { return component(user.KubeScheduler) }

// ControllerManager returns the user that holds the controllers' Lease and maintains token Secrets.
func ControllerManager() *Component { return component(user.KubeControllerManager) }

// Controller returns the user of a controller's service account in kube-system.
func Controller(account string) *Component {
	return component(serviceaccount.MakeUsername(metav1.NamespaceSystem, account), serviceaccount.MakeGroupNames(metav1.NamespaceSystem)...)
}

// Node returns the user of a server's node agent.
func Node(name string) *Component { return component("system:node:"+name, user.NodesGroup) }

// NodeServicesUser is the user that all nodes share for watching Services, claims and other objects of the cluster.
const NodeServicesUser = "proa:node-services"

// NodeServices returns that user for a server's node.
func NodeServices() *Component { return component(NodeServicesUser) }

func component(name string, groups ...string) *Component {
	return &Component{user.DefaultInfo{Name: name, Groups: append(groups, user.AllAuthenticated)}}
}
