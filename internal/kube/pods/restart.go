package pods

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// IsSidecar reports whether an init container of the spec is a sidecar: it is started in order with the others, but
// keeps running alongside the main containers.
func IsSidecar(c *v1.Container) bool {
	return c.RestartPolicy != nil && *c.RestartPolicy == v1.ContainerRestartPolicyAlways
}

// LongRunning returns the containers that run as long as their pod: the main ones, then the sidecars.
func LongRunning(spec *v1.PodSpec) []v1.Container {
	all := slices.Clone(spec.Containers)
	for i := range spec.InitContainers {
		if IsSidecar(&spec.InitContainers[i]) {
			all = append(all, spec.InitContainers[i])
		}
	}
	return all
}

// ShouldRestart reports whether to restart a container that exited with exitCode. The container's restartPolicyRules
// take precedence, then its restartPolicy, and then the pod's restartPolicy.
func ShouldRestart(c *v1.Container, pod v1.RestartPolicy, exitCode int32) bool {
	if _, ok := RestartRule(c, exitCode); ok {
		return true // a matching restartPolicyRule always restarts the container, whatever its action
	}
	switch RestartPolicy(c, pod) {
	case v1.RestartPolicyNever:
		return false
	case v1.RestartPolicyOnFailure:
		return exitCode != 0
	default:
		return true
	}
}

// RestartPolicy returns the container's own policy, or the pod's if it has none.
func RestartPolicy(c *v1.Container, pod v1.RestartPolicy) v1.RestartPolicy {
	if c.RestartPolicy != nil {
		return v1.RestartPolicy(*c.RestartPolicy)
	}
	return pod
}

// RestartRule returns the container's first rule that matches the exit code. Rules apply only if the container has
// a restart policy of its own.
func RestartRule(c *v1.Container, exitCode int32) (rule v1.ContainerRestartRule, ok bool) {
	if c.RestartPolicy == nil {
		return rule, false
	}
	for _, r := range c.RestartPolicyRules {
		if matches(r, exitCode) {
			return r, true
		}
	}
	return rule, false
}

// RestartsAll reports whether the termination of a container may restart all containers of the pod.
func RestartsAll(spec *v1.PodSpec) bool {
	for _, list := range [][]v1.Container{spec.InitContainers, spec.Containers} {
		for i := range list {
			if slices.ContainsFunc(list[i].RestartPolicyRules, func(r v1.ContainerRestartRule) bool {
				return r.Action == v1.ContainerRestartRuleActionRestartAllContainers
			}) {
				return true
			}
		}
	}
	return false
}

func matches(r v1.ContainerRestartRule, exitCode int32) bool {
	if r.ExitCodes == nil {
		return false
	}
	listed := slices.Contains(r.ExitCodes.Values, exitCode)
	switch r.ExitCodes.Operator {
	case v1.ContainerRestartRuleOnExitCodesOpIn:
		return listed
	case v1.ContainerRestartRuleOnExitCodesOpNotIn:
		return !listed
	}
	return false
}
