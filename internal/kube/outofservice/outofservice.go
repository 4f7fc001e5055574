// Package outofservice holds the rule for a node that does not respond: its pods count as running until a user declares that its
// host is off. The cluster cannot tell a host that is off from one that is only partitioned, and whose pods keep writing.
//
// As upstream, a user declares that with the out-of-service taint, or by deleting the Node.
package outofservice

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// IsTaint reports whether a taint is the declaration. Its value and effect do not matter.
func IsTaint(taint v1.Taint) bool { return taint.Key == v1.TaintNodeOutOfService }

// IsDeclared reports whether a user has declared that a node's host is off.
func IsDeclared(node *v1.Node) bool { return slices.ContainsFunc(node.Spec.Taints, IsTaint) }

// Command returns the command line that declares it.
func Command(node string) string {
	return "kubectl taint node " + node + " " + v1.TaintNodeOutOfService + "=nodeshutdown:NoExecute"
}

// Error rejects an operation that would give a claim a second writer, if the node's host is on.
type Error struct {
	Node  string
	Claim string // NAMESPACE/NAME
}

func (e Error) Error() string {
	return fmt.Sprintf("node %s does not respond, but its host may only be cut off from the cluster. Its pods would then still run, "+
		"and claim %s would have two writers.\nTurn the host off, declare that with `%s`, and repeat the command",
		e.Node, e.Claim, Command(e.Node))
}
