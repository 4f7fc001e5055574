package selective

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/boundarytest"
	"github.com/proa-project/proa/internal/kube/stored"
)

// parse takes "APIVERSION KIND NAME[<KIND/CONTROLLER] FIELDS". The UID follows from the name.
func parse(t *testing.T, text string) stored.Object {
	t.Helper()
	words := strings.SplitN(text+" ", " ", 4)
	kind := schema.FromAPIVersionAndKind(words[0], words[1])
	var object stored.Object = new(unstructured.Unstructured)
	if typed, err := scheme.Scheme.New(kind); err == nil {
		object = typed.(stored.Object)
	}
	if err := yaml.Unmarshal(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, %s}", words[0], words[1], words[3]), object); err != nil {
		t.Fatal(err)
	}

	name, controller, hasController := strings.Cut(words[2], "<")
	object.SetNamespace("shop")
	object.SetName(name)
	object.SetUID(derivedUID("", types.UID(name)))
	if kind, owner, _ := strings.Cut(controller, "/"); hasController {
		ref := metav1.OwnerReference{Kind: kind, Name: owner, UID: derivedUID("", types.UID(owner)), Controller: new(true)}
		object.SetOwnerReferences([]metav1.OwnerReference{ref})
	}
	return object
}

func itemsOf(t *testing.T, texts ...string) (items []*item) {
	for _, text := range texts {
		saved := parse(t, text)
		items = append(items, &item{Object: clone(saved), saved: saved})
	}
	return items
}

// planOf takes live objects whose text begins with "new " if they were created again.
func planOf(t *testing.T, items []*item, overwrite bool, live ...string) *plan {
	t.Helper()
	now := present{objects: map[objectName]liveObject{}}
	for _, text := range live {
		text, isNew := strings.CutPrefix(text, "new ")
		object := parse(t, text)
		if isNew {
			object.SetUID(derivedUID("new", object.GetUID()))
		}
		now.objects[nameOf(object)] = liveObject{object, 1}
	}
	p, err := makePlan(items, now, overwrite)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *plan) written() (names string) {
	for _, s := range p.steps {
		if s.isWritten() {
			names += " " + s.GetName()
		}
	}
	return strings.TrimSpace(names)
}

func TestAControllerThatHasOutlivedTheBackupKeepsItsWork(t *testing.T) {
	deployment := []string{
		"apps/v1 Deployment web", "apps/v1 ReplicaSet rs<Deployment/web", "v1 Pod p<ReplicaSet/rs", "v1 PersistentVolumeClaim tmp<Pod/p",
	}
	set := []string{
		"apps/v1 StatefulSet db", "apps/v1 ControllerRevision rev<StatefulSet/db", "v1 Pod p<StatefulSet/db",
		"v1 PersistentVolumeClaim data<StatefulSet/db",
	}
	cron := []string{"batch/v1 CronJob mail", "batch/v1 Job j<CronJob/mail", "v1 Secret s<CronJob/mail"}
	const lease = "coordination.k8s.io/v1 Lease l"
	const scaled = "apps/v1 StatefulSet db spec: {replicas: 0}"
	for _, c := range []struct {
		saved, live []string
		overwrite   bool
		want        string
	}{
		{saved: deployment, want: "web rs p tmp"},
		{saved: deployment, live: deployment[:1]},
		{saved: deployment, live: []string{"new " + deployment[0]}},
		{saved: deployment, live: deployment[1:2], want: "web"},
		{saved: set, live: []string{scaled}, want: "data"},
		{saved: set, live: []string{scaled}, overwrite: true, want: "db rev data"},
		{saved: cron, live: cron[:1], want: "s"},
		{saved: []string{lease}, live: []string{lease + " spec: {holderIdentity: a}"}, overwrite: true},
		{saved: []string{"v1 ServiceAccount default secrets: [{}]"}, live: []string{"new v1 ServiceAccount default"}, want: "default"},
		{saved: []string{"v1 Secret a<Secret/b", "v1 Secret b<Secret/a"}, want: "a b"},
	} {
		if got := planOf(t, itemsOf(t, c.saved...), c.overwrite, c.live...).written(); got != c.want {
			t.Errorf("%+v: got %q written", c, got)
		}
	}
}

func TestNoOverwriteMakesAStatefulSetDeleteNewerClaims(t *testing.T) {
	const deletes = "persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}"
	for _, c := range []struct {
		saved, live string
		isRejected  bool
	}{
		{"replicas: 2, " + deletes, "replicas: 3", true},
		{"replicas: 2, ordinals: {start: 1}, " + deletes, "replicas: 2", true},
		{"replicas: 2, " + deletes, "replicas: 1", false},
		{"replicas: 2, " + deletes, "replicas: 0, ordinals: {start: 5}", false},
		{"replicas: 2", "replicas: 3, " + deletes, false},
	} {
		live := parse(t, "apps/v1 StatefulSet db spec: {"+c.live+"}")
		now := present{objects: map[objectName]liveObject{nameOf(live): {live, 1}}}
		_, err := makePlan(itemsOf(t, "apps/v1 StatefulSet db spec: {"+c.saved+"}"), now, true)
		if (err != nil) != c.isRejected {
			t.Errorf("%s over %s: got the error %v, want one: %t", c.saved, c.live, err, c.isRejected)
		}
	}
}

func TestNoRestoredObjectLacksAnOwnerThatItHad(t *testing.T) {
	p := planOf(t, itemsOf(t, "x.test/v1 Db d", "v1 Secret s<Db/d"), false, "new x.test/v1 Db d")
	if got, want := p.steps[1].GetOwnerReferences()[0].UID, p.steps[0].live.GetUID(); got != want {
		t.Errorf("the owner is %s, want the one that was created again, %s", got, want)
	}

	outside := map[objectName]types.UID{{schema.GroupKind{Kind: "Node"}, "gone"}: "", {schema.GroupKind{Kind: "Node"}, "again"}: "new"}
	p, _ = makePlan(itemsOf(t, "v1 Secret a<Node/gone", "v1 Secret b<Node/again", "v1 Secret c<Pod/deleted"), present{outside: outside}, false)
	for i, want := range []string{"[]", "UID:new", "Name:deleted"} {
		if got := fmt.Sprintf("%+v", p.steps[i].GetOwnerReferences()); !strings.Contains(got, want) {
			t.Errorf("%s has the owners %s, want %s", p.steps[i].GetName(), got, want)
		}
	}
}

func TestAKeptObjectNamesItsOwnerOnlyOnceThatIsBack(t *testing.T) {
	p := planOf(t, itemsOf(t, "x.test/v1 Db d", "v1 PersistentVolumeClaim data<Db/d"), false, "v1 PersistentVolumeClaim data")
	waves, err := p.waves(time.Hour)
	if err != nil || len(waves) != 2 || len(waves[0].Values) != 1 || len(waves[0].Patches) != 0 || len(waves[1].Patches) != 1 {
		t.Errorf("got %+v, %v; want the owner, and then the claim's reference", waves, err)
	}
}

func TestWhatMakesSomethingRunComesLast(t *testing.T) {
	p := planOf(t, itemsOf(t,
		"x.test/v1 Db db metadata: {creationTimestamp: '2027-01-01T00:00:00Z'}",
		"x.test/v1 Db backup metadata: {creationTimestamp: '2027-01-02T00:00:00Z'}",
		"networking.k8s.io/v1 Ingress in", "x.test/v1 Certificate cert<Ingress/in", "apps/v1 StatefulSet empty",
		"apps/v1 Deployment web", "apps/v1 ReplicaSet rs<Deployment/web", "v1 Pod p<ReplicaSet/rs spec: {nodeName: a}", "v1 Secret password",
	), false)
	waves, err := p.waves(time.Hour)
	var got []string
	for _, wave := range waves {
		for _, value := range wave.Values {
			o, _ := stored.Decode(value.Data)
			got = append(got, o.GetName())
			if pod, ok := o.(*v1.Pod); ok && (pod.Spec.NodeName != "" || !isGated(pod)) {
				t.Error("the pod is not gated")
			}
		}
		got = append(got, fmt.Sprint("|", len(wave.Patches)))
	}
	if want := "p password |0 empty rs |0 web |0 backup db cert |0 in |0 |1"; err != nil || strings.Join(got, " ") != want {
		t.Errorf("got the order %q, %v; want %q", got, err, want)
	}
}

func TestAPodReturnsToItsNodeOnlyIfItCanRunThere(t *testing.T) {
	const onB = "spec: {nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: name, operator: In, values: [b]}]}]}}}"
	c := surroundings{
		nodes:   map[string]*v1.Node{"a": {}},
		volumes: map[string]*v1.PersistentVolume{"pv": parse(t, "v1 PersistentVolume pv "+onB).(*v1.PersistentVolume)},
		misfit: func(r control.FitRequest) string {
			return map[bool]string{true: "shop/large"}[slices.ContainsFunc(r.Pods, func(p *v1.Pod) bool { return p.Name == "large" })]
		},
	}
	for text, want := range map[string]string{
		"fits spec: {nodeName: a}":                                "a",
		"large spec: {nodeName: a}":                               "",
		"lost spec: {nodeName: gone}":                             "",
		"done spec: {nodeName: gone}, status: {phase: Succeeded}": "gone",
		"moved spec: {nodeName: a, volumes: [{persistentVolumeClaim: {claimName: data}}]}":                   "",
		"devices spec: {nodeName: a, resourceClaims: [{name: gpu}]}":                                         "",
		"large spec: {nodeName: a}, metadata: {managedFields: [{fieldsV1: {'f:spec': {'f:nodeName': {}}}}]}": "a",
	} {
		p := planOf(t, itemsOf(t, "v1 Pod "+text, "v1 PersistentVolumeClaim data spec: {volumeName: pv}"), false)
		c.adapt(p)
		if got := p.steps[0].Object.(*v1.Pod).Spec.NodeName; got != want || slices.Contains(p.steps[0].changes, losesNode) != (want == "") {
			t.Errorf("%s: got the node %q and the changes %q, want %q", text, got, p.steps[0].changes, want)
		}
	}
}

func copyOfItems(t *testing.T, doubt string, texts ...string) ([]*item, isolation) {
	c := isolation{namespace: &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "copy", UID: "u"}}, original: "shop", doubt: doubt}
	items := itemsOf(t, texts...)
	if err := makeCopy(items, c.namespace); err != nil {
		t.Fatal(err)
	}
	items = c.apply(items)
	return items, c
}

func TestACopyTakesNothingFromItsOriginal(t *testing.T) {
	const writer = "volumes: [{name: v, %s}], containers: [{volumeMounts: [{name: v, readOnly: %t}]}]"
	uid := string(derivedUID("", "x"))
	for _, c := range []struct{ text, has, lacks string }{
		{text: "networking.k8s.io/v1 Ingress x"},
		{text: "gateway.networking.k8s.io/v1 HTTPRoute x"},
		{text: "argoproj.io/v1alpha1 Application x"},
		{text: "v1 Secret x type: helm.sh/release.v1"},
		{text: "x.test/v1 Bucket x metadata: {deletionTimestamp: '2027-01-01T00:00:00Z'}"},
		{text: "v1 Pod x metadata: {ownerReferences: [{apiVersion: batch/v1, kind: Job, controller: true}]}"},
		{text: "v1 Pod x metadata: {ownerReferences: [{apiVersion: x.test/v1, kind: Db, controller: true}]}"},
		{text: "v1 Pod x metadata: {ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, controller: true}]}", has: "ReplicaSet"},
		{text: "v1 Pod x spec: {hostNetwork: true}"},
		{text: "apps/v1 ControllerRevision x data: {spec: {template: {spec: {hostNetwork: true}}}}"},
		{text: "v1 Pod x spec: {" + fmt.Sprintf(writer, "hostPath: {}", false) + "}"},
		{text: "apps/v1 DaemonSet x spec: {template: {spec: {" + fmt.Sprintf(writer, "nfs: {}", false) + "}}}"},
		{text: "v1 Pod x spec: {" + fmt.Sprintf(writer, "hostPath: {}", true) + "}", has: "hostPath"},
		{"v1 Pod x spec: {containers: [{ports: [{containerPort: 80, hostPort: 8080}]}]}", "80", "8080"},
		{"apps/v1 ControllerRevision x data: {spec: {template: {$patch: replace, spec: {containers: [{ports: [{hostPort: 8080}]}]}}}}",
			"$patch", "hostPort"},
		{"v1 Service x spec: {type: LoadBalancer, externalIPs: [192.0.2.1], ports: [{nodePort: 31000}]}", "type: ClusterIP", "192.0.2.1"},
		{"v1 Service x spec: {type: NodePort, ports: [{nodePort: 31000}]}", "type: ClusterIP", "nodePort"},
		{"batch/v1 CronJob x status: {active: [{namespace: shop}]}", "suspend: true", "shop"},
		{"batch/v1 Job x spec: {selector: {matchLabels: {controller-uid: " + uid + "}}}", "suspend: true", uid},
		{"v1 ConfigMap x data: {id: " + uid + "}", "id: " + uid, "uid: " + uid},
		{"rbac.authorization.k8s.io/v1 RoleBinding x subjects: [{namespace: shop}, {kind: User, name: 'system:serviceaccount:shop:a'}, " +
			"{kind: Group, name: 'system:serviceaccounts:shop'}]", "serviceaccounts:copy", "shop"},
		{"networking.k8s.io/v1 NetworkPolicy x spec: {ingress: [{}], egress: [{}]}", "ingress", "egress"},
	} {
		items, _ := copyOfItems(t, "", c.text)
		got, _ := yaml.Marshal(items[0].Object)
		isWrong := !strings.Contains(string(got), c.has) || strings.Contains(string(got), cmp.Or(c.lacks, "\x00"))
		if items[0].isOmitted != (c.has == "") || isWrong {
			t.Errorf("%+v: got the changes %q and\n%s", c, items[0].changes, got)
		}
	}
}

func TestACopyThatCannotBeIsolatedRunsNothing(t *testing.T) {
	items, c := copyOfItems(t, "no plugin",
		"apps/v1 Deployment web spec: {replicas: 3}", "apps/v1 ReplicaSet rs<Deployment/web spec: {replicas: 3}",
		"apps/v1 StatefulSet db spec: {replicas: 1}", "v1 ReplicationController rc spec: {replicas: 1}", "apps/v1 DaemonSet agent",
		"v1 Pod bare", "x.test/v1 Db d")
	var added []string
	for _, it := range items {
		text, _ := yaml.Marshal(it.Object)
		switch it.Object.(type) {
		case *v1.Pod:
			if !it.isOmitted {
				t.Error("the pod runs")
			}
		case *appsv1.DaemonSet:
			if !strings.Contains(string(text), stoppedLabel) {
				t.Error("the DaemonSet selects nodes")
			}
		case *networkingv1.NetworkPolicy, *v1.ResourceQuota:
			added = append(added, stored.KindOf(it.Object).Kind)
		case *unstructured.Unstructured:
		default:
			if !strings.Contains(string(text), "spec:\n  replicas: 0") {
				t.Errorf("want no replicas in\n%s", text)
			}
		}
	}
	if notices := fmt.Sprint(c.notices); len(added) != 2 || !strings.Contains(notices, "kubectl -n copy scale deployment web --replicas=3") {
		t.Errorf("got %v and the notices %s; want a policy, a quota, and how to start the Deployment", added, notices)
	}
}

func TestPlanningIsLinear(t *testing.T) {
	boundarytest.Linear(t, 30, func(n int) func() {
		var texts, live []string
		for i := range n {
			texts = append(texts, fmt.Sprintf("apps/v1 StatefulSet s%d", i), fmt.Sprintf("v1 PersistentVolumeClaim c%d", i),
				fmt.Sprintf("v1 Pod p%d<StatefulSet/s%[1]d spec: {nodeName: a, volumes: [{persistentVolumeClaim: {claimName: c%[1]d}}]}", i),
				fmt.Sprintf("x.test/v1 Db d%d<Db/d%d", i, i+1), fmt.Sprintf("v1 Secret k%d", i))
			live = append(live, fmt.Sprintf("new v1 Secret k%d", i))
		}
		return func() {
			items, _ := copyOfItems(t, "", texts...)
			p := planOf(t, items, true, live...)
			surroundings{nodes: map[string]*v1.Node{"a": {}}}.adapt(p)
			if _, err := p.waves(time.Hour); err != nil {
				t.Fatal(err)
			}
		}
	})
}
