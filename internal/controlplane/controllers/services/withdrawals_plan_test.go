package services

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/endpointslice/util"

	"github.com/proa-project/proa/internal/kube/standing"
)

func TestWithdraw(t *testing.T) {
	nodes := standing.Table{
		"recovering": {Standing: standing.Recovering}, "stopping": {Standing: standing.Stopping}, "silent": {Standing: standing.Silent},
	}
	type change func(s *v1.Service, first, second *v1.Pod)
	headless := func(s *v1.Service, _, _ *v1.Pod) { s.Spec.ClusterIP = v1.ClusterIPNone }
	named := func(_ *v1.Service, _, second *v1.Pod) { second.Spec.Hostname, second.Spec.Subdomain = "db-0", "web" }
	unready := func(_ *v1.Service, first, _ *v1.Pod) { first.Status.Conditions = nil }
	published := func(s *v1.Service, _, _ *v1.Pod) { s.Spec.PublishNotReadyAddresses = true }
	local := func(s *v1.Service, _, _ *v1.Pod) {
		s.Spec.InternalTrafficPolicy = new(v1.ServiceInternalTrafficPolicyLocal)
	}
	ownPort := func(s *v1.Service, _, second *v1.Pod) {
		s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{Name: "admin", TargetPort: intstr.FromString("admin")})
		second.Spec.Containers = []v1.Container{{Ports: []v1.ContainerPort{{Name: "admin", ContainerPort: 81}}}}
	}

	for name, c := range map[string]struct {
		nodes   string
		changes []change
		want    string
	}{
		"each standing":          {"good recovering stopping silent", nil, "ready unready terminating unready"},
		"no good node":           {"recovering stopping", nil, "ready terminating"},
		"stopping or silent":     {"stopping silent", nil, "ready unready"},
		"no other":               {"silent silent", nil, "ready ready"},
		"the other is unready":   {"good silent", []change{unready}, "unready ready"},
		"headless":               {"good silent", []change{headless}, "ready unready"},
		"a pod's own DNS name":   {"good silent", []change{headless, named}, "ready ready"},
		"a hostname, but an IP":  {"good silent", []change{named}, "ready unready"},
		"unready pods published": {"good silent", []change{published}, "ready ready"},
		"node-local":             {"good silent", []change{local}, "ready ready"},
		"a port without others":  {"good silent", []change{ownPort}, "ready ready"},
	} {
		service := &v1.Service{Spec: v1.ServiceSpec{
			Selector: map[string]string{"app": "web"}, Ports: []v1.ServicePort{{Name: "http", TargetPort: intstr.FromInt32(80)}},
		}}
		service.Name = "web"
		var pods []*v1.Pod
		for node := range strings.FieldsSeq(c.nodes) {
			pods = append(pods, &v1.Pod{Spec: v1.PodSpec{NodeName: node}, Status: v1.PodStatus{
				PodIP: "10.42.0.2", Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}},
			}})
		}
		for _, change := range c.changes {
			change(service, pods[0], pods[1])
		}

		before := statesOf(pods)
		if got := statesOf(withdraw(service, pods, nodes)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if statesOf(pods) != before {
			t.Errorf("%s: the cached pods were modified", name)
		}
	}
}

func statesOf(pods []*v1.Pod) string {
	var states []string
	for _, pod := range pods {
		switch {
		case !util.IsPodReady(pod):
			states = append(states, "unready")
		case pod.DeletionTimestamp != nil:
			states = append(states, "terminating")
		default:
			states = append(states, "ready")
		}
	}
	return strings.Join(states, " ")
}
