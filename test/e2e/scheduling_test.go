package e2e

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
)

func TestSchedulerExplainsWaitsAndPreempts(t *testing.T) {
	t.Parallel()
	s := begin(t)
	const apart = `  affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [
    {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: first}}}]}}
`
	s.apply(busybox("first", untilStopped, ""))
	s.ready("first")

	s.apply(busybox("waits", untilStopped, apart))
	s.await("waits", "is unschedulable", func(p *v1.Pod) bool {
		const reason = "0/1 nodes are available: 1 node(s) didn't match pod anti-affinity rules"
		return strings.HasPrefix(findCondition(p, v1.PodScheduled).Message, reason)
	})

	s.kubectl("create", "priorityclass", s.namespace, "--value=10")
	s.apply(busybox("urgent", untilStopped, apart+"  priorityClassName: NAMESPACE\n  schedulingGates: [{name: example.com/hold}]"))
	s.contains(s.kubectl("get", "pod", "urgent"), "SchedulingGated")

	s.kubectl("patch", "pod", "urgent", "--type=merge", "-p", `{"spec": {"schedulingGates": []}}`)
	s.gone("first")
	s.ready("urgent")
	s.ready("waits")
}

func TestQuotasBudgetsAndDrain(t *testing.T) {
	t.Parallel()
	s := alone(t)
	s.namespace = "team"
	s.contains(s.rejected("run", "early", "--image=busybox:1.28"), `namespaces "team" not found`)
	s.apply(`
apiVersion: v1
kind: Namespace
metadata: {name: team}
---
{apiVersion: v1, kind: LimitRange, metadata: {name: l, namespace: team}, spec: {limits: [{type: Container, default: {memory: 32Mi}}]}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: q, namespace: team}, spec: {hard: {limits.memory: 48Mi}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: app, namespace: team}
spec: {minAvailable: 1, selector: {matchLabels: {app: app}}}
`)

	// Admission reads the LimitRange and the quota's status from caches. A pod that overtakes them has no limit, or is not charged.
	dryRun := []string{"run", "probe", "--image=busybox:1.28", "--dry-run=server"}
	s.shows("32Mi", append(dryRun, "-o", "jsonpath={.spec.containers[0].resources.limits.memory}")...)
	s.until("the quota is enforced", func() bool {
		const large = `{"spec": {"containers": [{"name": "c", "image": "busybox:1.28", "resources": {"limits": {"memory": "64Mi"}}}]}}`
		out, err := s.cluster.Kubectl(t.Context(), append(dryRun, "-n", s.namespace, "--overrides", large)...)
		return err != nil && strings.Contains(out, "exceeded quota: q")
	})

	s.apply(workload{kind: "Deployment", name: "app"}.manifest())
	before := s.settled("app", 1)[0]
	s.contains(s.rejected("run", "extra", "--image=busybox:1.28"), "exceeded quota: q, requested: limits.memory=32Mi")

	node := s.node()
	s.kubectl("wait", "--for=jsonpath={.status.currentHealthy}=1", "pdb/app", "--timeout", patience.String())
	eviction := &policyv1.Eviction{ObjectMeta: before.ObjectMeta}
	s.contains(fmt.Sprint(s.client.CoreV1().Pods("team").EvictV1(t.Context(), eviction)), "would violate the pod's disruption budget")
	s.kubectl("delete", "pdb/app")
	s.kubectl("drain", node, "--timeout", patience.String())
	s.gone(before.Name)
	s.shows("Unschedulable", "get", "pods", "-o", "jsonpath={.items[*].status.conditions[*].reason}")

	s.kubectl("uncordon", node)
	s.settled("app", 1)
	s.kubectl("delete", "namespace", "team", "--timeout", patience.String())
	s.shows("", "get", "pods,deployments,quota", "-o", "name")
}
