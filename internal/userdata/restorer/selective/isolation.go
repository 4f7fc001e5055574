package selective

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/kube/copymark"
	"github.com/proa-project/proa/internal/kube/corefile"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/stored"
)

// isolation keeps a copy from doing anything until it is allowed to: its pods reach only each other and DNS.
type isolation struct {
	namespace *v1.Namespace
	original  string
	doubt     string // why NetworkPolicies may have no effect, or ""

	// notices and warnings tell the user what the copy can do, and how to allow more.
	notices, warnings []string
}

// enforcementDoubt returns why NetworkPolicies may have no effect on some node, or "" if all nodes enforce them.
func enforcementDoubt(nodes []v1.Node) string {
	const upToPlugin = "proa cannot tell whether the network plugin enforces NetworkPolicies"
	if len(nodes) == 0 {
		return upToPlugin
	}

	var doubt string
	for i := range nodes {
		node := &nodes[i]
		if gap := nodemeta.PolicyGapOf(node); gap.Scope != "" {
			return fmt.Sprintf("node %s may not enforce NetworkPolicies, because %s", node.Name, gap.Cause)
		}

		// A kubelet reports no gap, and a node with an external runtime detects one only while it has pods.
		isProa := node.Annotations[nodemeta.InternalIP] != ""
		hasBuiltInRuntime := strings.HasPrefix(node.Status.NodeInfo.ContainerRuntimeVersion, "proa://")
		if !isProa || !hasBuiltInRuntime {
			doubt = "on node " + node.Name + ", " + upToPlugin
		}
	}
	return doubt
}

// apply changes the items of a copy, and returns them with the objects that it adds.
func (c *isolation) apply(items []*item) []*item {
	reach := "The copy's pods cannot connect to those of " + c.original + ": they reach only each other and DNS"
	if c.doubt != "" {
		reach = "A NetworkPolicy allows the copy's pods only each other and DNS"
	}
	c.notices = append(c.notices, fmt.Sprintf("%s. To allow more, add a NetworkPolicy, or run: %s", reach,
		c.kubectl("delete networkpolicy -l %s=%s", copymark.Key, c.original)))

	added := []*item{{Object: c.policy()}}
	custom := sets.New[string]()
	for _, it := range items {
		// The copy of a copy has its own objects.
		if from := it.GetLabels()[copymark.Key]; from != "" && it.GetName() == addedName(from) {
			it.omit("")
		}
		if it.isOmitted {
			continue
		}
		if policy, ok := it.Object.(*networkingv1.NetworkPolicy); ok {
			c.removeEgress(it, policy)
		}
		if stored.IsCustom(it.Object) {
			custom.Insert(stored.KindOf(it.Object).GroupKind().String())
		}
		if c.doubt != "" {
			c.stop(it)
		}
	}

	if c.doubt != "" {
		c.warnings = append(c.warnings, "the copy's workloads are scaled to zero: "+c.doubt)
	}
	if referrers := referrersTo(c.original, items); len(referrers) > 0 {
		c.warnings = append(c.warnings, fmt.Sprintf("without its NetworkPolicy, the copy would use the Services of %s that these name: %s",
			c.original, strings.Join(referrers, ", ")))
	}
	if len(custom) > 0 {
		c.warnings = append(c.warnings, "operators outside the copy are not isolated, and act on its "+strings.Join(sets.List(custom), ", "))
	}
	if c.doubt != "" && len(custom) > 0 { // an operator would scale its workloads up again
		added = append(added, &item{Object: c.quota()})
		c.notices = append(c.notices, "To allow the copy any pod: "+c.kubectl("delete resourcequota %s", addedName(c.original)))
	}

	isReplaced := func(it *item) bool {
		return slices.ContainsFunc(added, func(own *item) bool { return nameOf(own.Object) == nameOf(it.Object) })
	}
	return append(slices.DeleteFunc(items, isReplaced), added...)
}

func (c *isolation) kubectl(format string, args ...any) string {
	return "kubectl -n " + c.namespace.Name + " " + fmt.Sprintf(format, args...)
}

func addedName(original string) string { return "proa-copy-of-" + original }

func (c *isolation) metadata(kind string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: c.namespace.Name, Name: addedName(c.original), Labels: map[string]string{copymark.Key: c.original},
		UID: derivedUID(c.namespace.UID, types.UID(kind)), CreationTimestamp: c.namespace.CreationTimestamp,
	}
}

func (c *isolation) policy() *networkingv1.NetworkPolicy {
	dns := networkingv1.NetworkPolicyEgressRule{To: []networkingv1.NetworkPolicyPeer{{
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{v1.LabelMetadataName: corefile.ServiceNamespace}},
		PodSelector:       &metav1.LabelSelector{MatchLabels: corefile.ServiceLabels()},
	}}}
	for _, protocol := range []v1.Protocol{v1.ProtocolUDP, v1.ProtocolTCP} {
		dns.Ports = append(dns.Ports, networkingv1.NetworkPolicyPort{Protocol: &protocol, Port: new(intstr.FromInt32(53))})
	}
	own := networkingv1.NetworkPolicyEgressRule{To: []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{}}}}

	return &networkingv1.NetworkPolicy{
		TypeMeta:   metav1.TypeMeta{APIVersion: networkingv1.SchemeGroupVersion.String(), Kind: "NetworkPolicy"},
		ObjectMeta: c.metadata("NetworkPolicy"),
		Spec: networkingv1.NetworkPolicySpec{
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress}, Egress: []networkingv1.NetworkPolicyEgressRule{own, dns},
		},
	}
}

func (c *isolation) quota() *v1.ResourceQuota {
	none := v1.ResourceList{v1.ResourcePods: resource.MustParse("0")}
	return &v1.ResourceQuota{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ResourceQuota"}, ObjectMeta: c.metadata("ResourceQuota"),
		Spec: v1.ResourceQuotaSpec{Hard: none}, Status: v1.ResourceQuotaStatus{Hard: none, Used: none},
	}
}

// removeEgress is necessary because policies add up: each rule would allow the copy more.
func (c *isolation) removeEgress(it *item, policy *networkingv1.NetworkPolicy) {
	if len(policy.Spec.Egress) == 0 {
		return
	}
	patch, _ := json.Marshal(map[string]any{"spec": map[string]any{"egress": policy.Spec.Egress}}) // an API type
	policy.Spec.Egress = nil
	it.note("has no egress rules")
	c.notices = append(c.notices, fmt.Sprintf("To allow what NetworkPolicy %s did: %s", policy.Name,
		c.kubectl("patch networkpolicy %s --type merge -p '%s'", policy.Name, patch)))
}

// stoppedLabel is in the node selector of a stopped DaemonSet. No node has it.
const stoppedLabel = "proa.dev/stopped-copy"

// stop keeps a workload from running pods. Jobs are suspended in any copy.
func (c *isolation) stop(it *item) {
	var replicas *int32
	switch o := it.Object.(type) {
	case *v1.Pod:
		if !pods.IsTerminal(o) {
			it.omit("is left out, because it would not be isolated")
		}
	case *appsv1.DaemonSet:
		o.Spec.Template.Spec.NodeSelector = labels.Merge(o.Spec.Template.Spec.NodeSelector, labels.Set{stoppedLabel: "true"})
		it.note("selects no node")
		c.notices = append(c.notices, fmt.Sprintf("To start DaemonSet %s: %s", o.Name,
			c.kubectl(`patch daemonset %s -p '{"spec":{"template":{"spec":{"nodeSelector":{%q:null}}}}}'`, o.Name, stoppedLabel)))
	case *appsv1.Deployment:
		replicas = o.Spec.Replicas
	case *appsv1.StatefulSet:
		replicas = o.Spec.Replicas
	case *appsv1.ReplicaSet:
		replicas = o.Spec.Replicas
	case *v1.ReplicationController:
		replicas = o.Spec.Replicas
	}
	if replicas == nil || *replicas == 0 {
		return
	}

	if owner := metav1.GetControllerOf(it); owner == nil || owner.Kind != "Deployment" {
		kind := stored.KindOf(it.Object).Kind
		c.notices = append(c.notices, fmt.Sprintf("To start %s %s: %s", kind, it.GetName(),
			c.kubectl("scale %s %s --replicas=%d", strings.ToLower(kind), it.GetName(), *replicas)))
	}
	*replicas = 0
	it.note("is scaled to zero")
}
