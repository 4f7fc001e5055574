// Package authz implements the RBAC authorizer and the node authorizer, which grants a node agent access based on the
// pods bound to its node.
package authz
