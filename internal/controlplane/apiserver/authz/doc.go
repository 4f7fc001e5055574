// Package authz authorizes requests: by RBAC from the Role, ClusterRole and binding objects
// of the API, and requests of node agents by the pods on their node.
package authz
