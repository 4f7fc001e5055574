package cause

import (
	"cmp"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/diagnose/explain"
)

// webhook holds the fields common to mutating and validating webhooks.
type webhook struct {
	name    string
	service *admissionv1.ServiceReference
	policy  *admissionv1.FailurePolicyType
}

func webhooksOf(o Resource) (hooks []webhook) {
	switch o := o.(type) {
	case *admissionv1.MutatingWebhookConfiguration:
		for _, w := range o.Webhooks {
			hooks = append(hooks, webhook{w.Name, w.ClientConfig.Service, w.FailurePolicy})
		}
	case *admissionv1.ValidatingWebhookConfiguration:
		for _, w := range o.Webhooks {
			hooks = append(hooks, webhook{w.Name, w.ClientConfig.Service, w.FailurePolicy})
		}
	}
	return hooks
}

func (e *engine) webhookConfiguration(o Resource) verdict {
	var v verdict
	for _, w := range webhooksOf(o) {
		if w.service == nil {
			v.add(finding{Reason: "NotChecked", Severity: explain.Info, What: "calls " + w.name + " at a URL, which was not contacted"})
			continue
		}
		found := e.apiBackend(w.service.Namespace, w.service.Name, ptr.Deref(w.service.Port, 443), o)
		switch {
		case len(found) == 0:
		case ptr.Deref(w.policy, admissionv1.Fail) == admissionv1.Fail:
			v.state = "rejects matching requests while webhook " + w.name + " is down"
		default:
			v.state = cmp.Or(v.state, "skips webhook "+w.name+" while it is down")
		}
		v.add(found...)
	}
	return v
}

// apiBackend examines the Service behind a webhook configuration or an APIService.
func (e *engine) apiBackend(namespace, name string, port int32, registration Resource) []finding {
	field := "the reference to it; if its application was uninstalled, run " + kubectl("delete", registration)
	return e.backend(namespace, name, networkingv1.ServiceBackendPort{Number: port}, field)
}

// failingWebhook explains a failed call of the named webhook. It returns nothing if its configuration is unknown.
func (e *engine) failingWebhook(name, message string) []finding {
	deleted := true
	for _, k := range []kind[Resource]{mutatingWebhooks, validatingWebhooks} {
		owners, known := k.where(e, "", func(o Resource) bool {
			return slices.ContainsFunc(webhooksOf(o), func(w webhook) bool { return w.name == name })
		})
		if len(owners) == 0 {
			deleted = deleted && known
			continue
		}
		if found := withoutInfo(follow(e, owners...)); len(found) > 0 {
			return found
		}
		f := finding{Object: refOf(owners[0]), Reason: "WebhookFailed", What: "rejected a request because its webhook failed", Because: message}
		if strings.Contains(message, "x509:") {
			f.Remedy = "the webhook's certificate must be valid for its DNS name, and be signed by the configuration's caBundle"
		} else if strings.Contains(message, "no endpoints") {
			f.Remedy = "if the webhook blocks its own pods, exempt them with a namespaceSelector"
		}
		return []finding{f}
	}
	if deleted {
		return []finding{retrying(explain.Ref{}, "was rejected by a webhook that has since been deleted")}
	}
	return nil
}
