// Package admission decides whether a node accepts a pod that is bound to it. It checks the state and the features of
// the node. Resource fit is checked separately, by podlife.Fits.
package admission

import (
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/node/apparmor"
	"github.com/proa-project/proa/internal/node/evict"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/node/sysctl"
)

// Node holds the node state that admission depends on.
type Node struct {
	ShuttingDown bool
	Sysctls      sysctl.Allowed // the sysctls that pods may set
	AppArmor     bool           // whether the kernel supports AppArmor
	// Pressure has the node's pressure conditions; nil while they are unknown.
	Pressure map[v1.NodeConditionType]bool
}

// Check returns why the node rejects the pod, or nil if it accepts it.
func Check(n Node, pod *v1.Pod) *podlife.Admission {
	if n.ShuttingDown {
		return &podlife.Admission{Reason: shutdown.RejectedReason, Message: shutdown.RejectedMessage}
	}
	if message := n.Sysctls.RejectionReason(pod); message != "" {
		return &podlife.Admission{Reason: sysctl.Reason, Message: message}
	}
	if message := apparmor.RejectionReason(n.AppArmor, pod); message != "" {
		return &podlife.Admission{Reason: apparmor.Reason, Message: message}
	}
	if message := evict.RejectionReason(n.Pressure, pod); message != "" {
		return &podlife.Admission{Reason: evict.Reason, Message: message}
	}
	return nil
}
