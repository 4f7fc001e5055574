package podspec

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/proa-project/proa/internal/controlplane/apiserver/meta"
	"github.com/proa-project/proa/internal/kube/pods"
)

const (
	maxRestartRules     = 20
	maxRestartExitCodes = 255
)

// IsSidecar is like pods.IsSidecar, but returns false for nil.
func IsSidecar(c *v1.Container) bool {
	return c != nil && pods.IsSidecar(c)
}

// checkRestartPolicy validates a container's restart policy, which is required if it has restart rules.
func checkRestartPolicy(c *v1.Container, at *field.Path) field.ErrorList {
	path := at.Child("restartPolicy")
	switch {
	case c.RestartPolicy != nil:
		return meta.Supported(path, *c.RestartPolicy, v1.ContainerRestartPolicyAlways, v1.ContainerRestartPolicyNever, v1.ContainerRestartPolicyOnFailure)
	case len(c.RestartPolicyRules) > 0:
		return field.ErrorList{field.Required(path, "must specify restartPolicy when restart rules are used")}
	}
	return nil
}

func checkRestartRules(c *v1.Container, at *field.Path) field.ErrorList {
	rules := c.RestartPolicyRules
	var errs field.ErrorList
	if len(rules) > maxRestartRules {
		errs = append(errs, field.TooMany(at.Child("restartPolicyRules"), len(rules), maxRestartRules))
	}
	for i, rule := range rules {
		errs = append(errs, checkRestartRule(rule, at.Child("restartPolicyRules").Index(i))...)
	}
	return errs
}

func checkRestartRule(rule v1.ContainerRestartRule, at *field.Path) field.ErrorList {
	errs := meta.Supported(at.Child("action"), rule.Action, v1.ContainerRestartRuleActionRestart, v1.ContainerRestartRuleActionRestartAllContainers)
	if rule.ExitCodes == nil {
		return append(errs, field.Required(at.Child("exitCodes"), "must be specified"))
	}
	codes := at.Child("exitCodes")
	errs = append(errs, meta.Supported(codes.Child("operator"), rule.ExitCodes.Operator, v1.ContainerRestartRuleOnExitCodesOpIn, v1.ContainerRestartRuleOnExitCodesOpNotIn)...)
	if n := len(rule.ExitCodes.Values); n > maxRestartExitCodes {
		errs = append(errs, field.TooMany(codes.Child("values"), n, maxRestartExitCodes))
	}
	return errs
}
