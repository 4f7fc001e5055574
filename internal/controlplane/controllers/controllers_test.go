package controllers_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	resourceapi "k8s.io/api/resource/v1"
	storagemigrationv1 "k8s.io/api/storagemigration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/metadata"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/controlplane/controllers/accounts"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/waittest"
)

const ns = "default"

// cluster is a real API server with all controllers. It has no nodes: the tests act in their place.
type cluster struct {
	*apitest.Server
	t      *testing.T
	caches informer.Factory // those of the controllers
}

func start(t *testing.T) *cluster {
	t.Helper()
	s := apitest.Start(t)
	ctx, cancel := context.WithCancel(context.Background())
	factory, startInformers := s.Informers(t)
	loops, err := controllers.All(ctx, controllers.Deps{
		API: s.ComponentConfig, Informers: factory, Clock: clock.RealClock{}, CA: accounts.StaticCA(s.CA), Storage: s,
		NodeGracePeriod: time.Hour, // the tests send no heartbeats
	})
	if err != nil {
		cancel()
		t.Fatal(err)
	}
	for _, l := range loops {
		if controllers.NameOf(l.Name) == "" {
			t.Errorf("--controllers has no name for the loop %s", l.Name)
		}
	}
	startInformers()
	done := make(chan error, len(loops))
	for _, l := range loops {
		go func() { done <- l.Run(ctx) }()
	}
	t.Cleanup(func() {
		cancel()
		for range loops {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	})
	c := &cluster{s, t, factory}
	c.must(s.Client.CoreV1().Nodes().Create(t.Context(), &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "n"},
		// Without a status, the node would be unreachable after a minute, whatever the grace period.
		Status: v1.NodeStatus{Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}}},
	}, metav1.CreateOptions{}))
	c.eventually("the default service account", func() bool {
		_, err := s.Client.CoreV1().ServiceAccounts(ns).Get(t.Context(), "default", metav1.GetOptions{})
		return err == nil
	})
	return c
}

func (c *cluster) must(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// eventually polls, because the controllers run in other goroutines.
func (c *cluster) eventually(what string, done func() bool) {
	c.t.Helper()
	if !waittest.Poll(30*time.Second, done) {
		c.t.Fatalf("never: %s; pods %v, events %q", what, c.shown(), c.events())
	}
}

// awaitCache waits until the controllers' cache of a resource has what is stored. As upstream, each resource has its own
// cache, so a controller may otherwise act on a later write to another resource first.
func (c *cluster) awaitCache(resource schema.GroupVersionResource) {
	c.t.Helper()
	client, cached := metadata.NewForConfigOrDie(c.LoopbackConfig()).Resource(resource), c.caches.Informer(resource).GetStore()
	isStale := func(stored metav1.PartialObjectMetadata) bool {
		object, found, _ := cached.Get(&stored)
		return !found || object.(metav1.Object).GetResourceVersion() != stored.ResourceVersion
	}
	c.eventually("the controllers see the stored "+resource.Resource, func() bool {
		stored, err := client.List(c.t.Context(), metav1.ListOptions{})
		c.must(stored, err)
		return len(cached.ListKeys()) == len(stored.Items) && !slices.ContainsFunc(stored.Items, isStale)
	})
}

func (c *cluster) pods() []v1.Pod {
	c.t.Helper()
	list, err := c.Client.CoreV1().Pods(ns).List(c.t.Context(), metav1.ListOptions{})
	if err != nil {
		c.t.Fatal(err)
	}
	return list.Items
}

func (c *cluster) shown() (shown []string) {
	for _, p := range c.pods() {
		shown = append(shown, fmt.Sprintf("%s %s deleted=%v %v", p.Name, p.Status.Phase, p.DeletionTimestamp != nil, p.Finalizers))
	}
	return shown
}

func (c *cluster) events() (messages []string) {
	list, err := c.Client.CoreV1().Events(ns).List(c.t.Context(), metav1.ListOptions{})
	if err != nil {
		return []string{err.Error()}
	}
	for _, e := range list.Items {
		messages = append(messages, e.Reason+": "+e.Message)
	}
	return messages
}

func (c *cluster) sees(event string) {
	c.t.Helper()
	c.eventually("event "+event, func() bool {
		return slices.ContainsFunc(c.events(), func(e string) bool { return strings.HasPrefix(e, event) })
	})
}

// node acts as scheduler and node agent once: pods get a node and run, deleted pods disappear.
func (c *cluster) node() {
	c.t.Helper()
	ctx, pods := c.t.Context(), c.Client.CoreV1().Pods(ns)
	for i, p := range c.pods() {
		switch {
		case p.DeletionTimestamp != nil && p.Spec.NodeName != "":
			_ = pods.Delete(ctx, p.Name, *metav1.NewDeleteOptions(0))
		case p.DeletionTimestamp != nil || p.Status.Phase != v1.PodPending:
		case p.Spec.NodeName == "":
			_ = pods.Bind(ctx, &v1.Binding{ObjectMeta: metav1.ObjectMeta{Name: p.Name}, Target: v1.ObjectReference{Kind: "Node", Name: "n"}}, metav1.CreateOptions{})
		default:
			ip := fmt.Sprintf("10.9.%d.%d", p.CreationTimestamp.Second(), i+1)
			p.Status = v1.PodStatus{
				Phase: v1.PodRunning, PodIP: ip, PodIPs: []v1.PodIP{{IP: ip}},
				Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue, LastTransitionTime: metav1.Now()}},
			}
			_, _ = pods.UpdateStatus(ctx, &p, metav1.UpdateOptions{}) // a conflict is retried in the next round
		}
	}
}

// running calls c.node until the condition holds.
func (c *cluster) running(what string, done func() bool) {
	c.t.Helper()
	c.eventually(what, func() bool { c.node(); return done() })
}

func (c *cluster) end(p v1.Pod, phase v1.PodPhase) {
	c.t.Helper()
	p.Status.Phase = phase
	c.must(c.Client.CoreV1().Pods(ns).UpdateStatus(c.t.Context(), &p, metav1.UpdateOptions{}))
}

// kubectl runs the upstream client.
func (c *cluster) kubectl(args ...string) string {
	c.t.Helper()
	hosttest.NeedProgram(c.t, "kubectl")
	out, err := exec.CommandContext(c.t.Context(), "kubectl", append([]string{"--kubeconfig", c.Kubeconfig, "--cache-dir", c.Dir}, args...)...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("kubectl %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func template(image string) v1.PodTemplateSpec {
	return v1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "a"}},
		Spec:       v1.PodSpec{Containers: []v1.Container{{Name: "c", Image: image, Ports: []v1.ContainerPort{{ContainerPort: 80}}}}},
	}
}

func ptr[T any](v T) *T { return &v }

func selector() *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: map[string]string{"app": "a"}}
}

// A ReplicaSet orphaned by its deleted Deployment is adopted by the next Deployment with the same template, which does
// not create another.
func TestAnOrphanedReplicaSetIsAdopted(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, apps := t.Context(), c.Client.AppsV1()
	create := func(name string) {
		c.must(apps.Deployments(ns).Create(ctx, &appsv1.Deployment{
			ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: appsv1.DeploymentSpec{Selector: selector(), Template: template("i")},
		}, metav1.CreateOptions{}))
	}
	owners := func() (owners []string) {
		sets, err := apps.ReplicaSets(ns).List(ctx, metav1.ListOptions{})
		c.must(sets, err)
		for _, rs := range sets.Items {
			owner := "nobody"
			if ref := metav1.GetControllerOf(&rs); ref != nil {
				owner = ref.Name
			}
			owners = append(owners, owner)
		}
		return owners
	}
	create("first")
	c.running("the first Deployment has its ReplicaSet", func() bool { return slices.Equal(owners(), []string{"first"}) })
	c.must(nil, apps.Deployments(ns).Delete(ctx, "first", metav1.DeleteOptions{PropagationPolicy: ptr(metav1.DeletePropagationOrphan)}))
	c.eventually("the ReplicaSet is an orphan", func() bool { return slices.Equal(owners(), []string{"nobody"}) })
	c.awaitCache(appsv1.SchemeGroupVersion.WithResource("replicasets"))
	create("second")
	c.running("the second Deployment is complete", func() bool {
		d, err := apps.Deployments(ns).Get(ctx, "second", metav1.GetOptions{})
		return err == nil && d.Status.AvailableReplicas == 1
	})
	if got := owners(); !slices.Equal(got, []string{"second"}) {
		t.Errorf("ReplicaSets of %v, want one of the second Deployment", got)
	}
}

func TestADeploymentRollsAndItsServiceFollows(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, apps, core := t.Context(), c.Client.AppsV1(), c.Client.CoreV1()
	c.must(core.Services(ns).Create(ctx, &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "s"},
		Spec:       v1.ServiceSpec{Selector: map[string]string{"app": "a"}, Ports: []v1.ServicePort{{Port: 80}}},
	}, metav1.CreateOptions{}))
	c.must(apps.Deployments(ns).Create(ctx, &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "d"},
		Spec:       appsv1.DeploymentSpec{Replicas: ptr(int32(3)), Selector: selector(), Template: template("v1")},
	}, metav1.CreateOptions{}))
	rolledOut := func() bool {
		d, err := apps.Deployments(ns).Get(ctx, "d", metav1.GetOptions{})
		return err == nil && d.Status.ObservedGeneration == d.Generation && d.Status.UpdatedReplicas == 3 && d.Status.Replicas == 3 && d.Status.AvailableReplicas == 3
	}
	c.running("rolled out", rolledOut)
	c.sees("ScalingReplicaSet: Scaled up replica set d-")
	c.sees("SuccessfulCreate: Created pod: d-")
	addresses := func() (n int) {
		e, err := core.Endpoints(ns).Get(ctx, "s", metav1.GetOptions{})
		if err != nil {
			return 0
		}
		for _, s := range e.Subsets {
			n += len(s.Addresses)
		}
		slices, err := c.Client.DiscoveryV1().EndpointSlices(ns).List(ctx, metav1.ListOptions{LabelSelector: "kubernetes.io/service-name=s"})
		if err != nil || len(slices.Items) != 1 || len(slices.Items[0].Endpoints) != n {
			return 0
		}
		return n
	}
	c.eventually("three endpoints", func() bool { return addresses() == 3 })

	d, err := apps.Deployments(ns).Get(ctx, "d", metav1.GetOptions{})
	c.must(d, err)
	d.Spec.Template = template("v2")
	c.must(apps.Deployments(ns).Update(ctx, d, metav1.UpdateOptions{}))
	c.running("rolled out again", func() bool {
		pods := c.pods()
		return rolledOut() && len(pods) == 3 && !slices.ContainsFunc(pods, func(p v1.Pod) bool { return p.Spec.Containers[0].Image != "v2" })
	})
	d, err = apps.Deployments(ns).Get(ctx, "d", metav1.GetOptions{})
	c.must(d, err)
	if d.Annotations["deployment.kubernetes.io/revision"] != "2" {
		t.Errorf("annotations %v", d.Annotations)
	}
	if got := c.kubectl("rollout", "status", "deployment/d"); !strings.Contains(got, "successfully rolled out") {
		t.Errorf("rollout status: %s", got)
	}
	if got := strings.Fields(c.kubectl("rollout", "history", "deployment/d")); !slices.Equal(got, strings.Fields("deployment.apps/d REVISION CHANGE-CAUSE 1 <none> 2 <none>")) {
		t.Errorf("rollout history: %q", got)
	}
	c.kubectl("rollout", "undo", "deployment/d")
	c.running("rolled back", func() bool {
		pods := c.pods()
		return rolledOut() && len(pods) == 3 && !slices.ContainsFunc(pods, func(p v1.Pod) bool { return p.Spec.Containers[0].Image != "v1" })
	})
	c.eventually("three endpoints", func() bool { return addresses() == 3 })

	c.must(nil, apps.Deployments(ns).Delete(ctx, "d", metav1.DeleteOptions{PropagationPolicy: ptr(metav1.DeletePropagationForeground)}))
	c.running("all gone", func() bool {
		_, err := apps.Deployments(ns).Get(ctx, "d", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	})
	if pods := c.shown(); len(pods) > 0 {
		t.Errorf("foreground deletion ended before its pods: %v", pods)
	}
}

func TestPropagationPolicies(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, maps := t.Context(), c.Client.CoreV1().ConfigMaps(ns)
	create := func(name string, owners ...*v1.ConfigMap) *v1.ConfigMap {
		m := &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}
		for _, o := range owners {
			m.OwnerReferences = append(m.OwnerReferences, metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: o.Name, UID: o.UID, BlockOwnerDeletion: ptr(true)})
		}
		m, err := maps.Create(ctx, m, metav1.CreateOptions{})
		c.must(m, err)
		return m
	}
	gone := func(name string) func() bool {
		return func() bool { _, err := maps.Get(ctx, name, metav1.GetOptions{}); return apierrors.IsNotFound(err) }
	}
	remove := func(name string, p metav1.DeletionPropagation) {
		c.must(nil, maps.Delete(ctx, name, metav1.DeleteOptions{PropagationPolicy: &p}))
	}
	refs := func(name string) int {
		m, err := maps.Get(ctx, name, metav1.GetOptions{})
		c.must(m, err)
		return len(m.OwnerReferences)
	}

	// Background deletion: a dependent is deleted with its only owner. One that has another owner stays and loses
	// the reference.
	a, other := create("a"), create("other")
	b := create("b", a)
	create("b2", b)
	create("shared", a, other)
	remove("a", metav1.DeletePropagationBackground)
	c.eventually("the chain is gone", func() bool { return gone("b")() && gone("b2")() })
	c.eventually("one reference is left", func() bool { return refs("shared") == 1 })

	// Foreground deletion: the owner is deleted last.
	f := create("f")
	g := create("g", f)
	h := create("h", g)
	h.Finalizers = []string{"example.com/hold"}
	c.must(maps.Update(ctx, h, metav1.UpdateOptions{}))
	remove("f", metav1.DeletePropagationForeground)
	c.eventually("the last dependent is deleted", func() bool {
		h, err := maps.Get(ctx, "h", metav1.GetOptions{})
		return err == nil && h.DeletionTimestamp != nil
	})
	if gone("f")() || gone("g")() {
		t.Fatal("an owner went before its dependents")
	}
	c.must(maps.Patch(ctx, "h", types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{}))
	c.eventually("the owner is gone", gone("f"))

	// Orphan deletion: dependents stay without the owner reference.
	o := create("o")
	create("p", o)
	remove("o", metav1.DeletePropagationOrphan)
	c.eventually("the owner is gone", gone("o"))
	if refs("p") != 0 {
		t.Error("an orphan still refers to its owner")
	}
	create("late", o) // a controller may still have been creating it
	c.eventually("a late dependent stays without its owner", func() bool { return refs("late") == 0 })
	c.eventually("that is reported as a difference", func() bool {
		events, err := c.Client.CoreV1().Events(ns).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.name=late"})
		return err == nil && len(events.Items) > 0 && strings.HasSuffix(events.Items[0].Message, "[LateOrphan]")
	})

	// An object whose owner never existed is deleted.
	create("q", &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "nobody", UID: "1-2-3"}})
	c.eventually("a dependent of a nonexistent owner is gone", gone("q"))
}

func TestReplicasAreKeptAdoptedAndScaled(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, pods := t.Context(), c.Client.CoreV1().Pods(ns)
	orphan := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "orphan", Labels: map[string]string{"app": "a"}}, Spec: template("v").Spec}
	c.must(pods.Create(ctx, orphan, metav1.CreateOptions{}))
	c.awaitCache(v1.SchemeGroupVersion.WithResource("pods"))
	rcs := c.Client.CoreV1().ReplicationControllers(ns)
	c.must(rcs.Create(ctx, &v1.ReplicationController{
		ObjectMeta: metav1.ObjectMeta{Name: "r"},
		Spec:       v1.ReplicationControllerSpec{Replicas: ptr(int32(3)), Selector: map[string]string{"app": "a"}, Template: ptr(template("v"))},
	}, metav1.CreateOptions{}))
	available := func(n int32) func() bool {
		return func() bool {
			rc, err := rcs.Get(ctx, "r", metav1.GetOptions{})
			return err == nil && rc.Status.AvailableReplicas == n && rc.Status.Replicas == n
		}
	}
	c.running("three pods", available(3))
	if n := len(c.pods()); n != 3 {
		t.Fatalf("%d pods, the orphan among them: %v", n, c.shown())
	}
	if _, err := pods.Patch(ctx, "orphan", types.MergePatchType, []byte(`{"metadata":{"labels":{"app":"b"}}}`), metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	c.running("the one that was let go is replaced", func() bool { return available(3)() && len(c.pods()) == 4 })
	c.eventually("released", func() bool {
		p, err := pods.Get(ctx, "orphan", metav1.GetOptions{})
		return err == nil && len(p.OwnerReferences) == 0
	})
	c.must(rcs.Patch(ctx, "r", types.MergePatchType, []byte(`{"spec":{"replicas":1}}`), metav1.PatchOptions{}))
	c.running("one pod", available(1))
	c.sees("SuccessfulDelete: Deleted pod: r-")
}

func TestJobCompletesAndIsCleanedUp(t *testing.T) {
	c := start(t)
	defer c.metricsGrow(map[string]float64{
		`job_controller_jobs_finished_total{completion_mode="Indexed",reason="CompletionsReached",result="succeeded"}`: 1,
		`job_controller_job_pods_finished_total{completion_mode="Indexed",result="succeeded"}`:                         3,
		`job_controller_job_pods_creation_total{reason="new",status="succeeded"}`:                                      3,
		`ttl_after_finished_controller_job_deletion_duration_seconds_count`:                                            1,
		`workqueue_adds_total{name="job"}`:                                                                             1,
	})()
	ctx, jobs := t.Context(), c.Client.BatchV1().Jobs(ns)
	tmpl := template("v")
	tmpl.Labels, tmpl.Spec.RestartPolicy = nil, v1.RestartPolicyNever
	c.must(jobs.Create(ctx, &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{Name: "j"},
		Spec: batchv1.JobSpec{
			Parallelism: ptr(int32(2)), Completions: ptr(int32(3)), CompletionMode: ptr(batchv1.IndexedCompletion),
			TTLSecondsAfterFinished: ptr(int32(3)), Template: tmpl,
		},
	}, metav1.CreateOptions{}))
	ended := 0
	c.running("complete", func() bool {
		for _, p := range c.pods() {
			if p.Status.Phase == v1.PodRunning && p.DeletionTimestamp == nil {
				c.end(p, v1.PodSucceeded)
				ended++
			}
		}
		j, err := jobs.Get(ctx, "j", metav1.GetOptions{})
		return err == nil && j.Status.CompletionTime != nil && j.Status.CompletedIndexes == "0-2" && j.Status.Succeeded == 3
	})
	if ended != 3 {
		t.Errorf("%d pods for three completions", ended)
	}
	c.sees("Completed: Job completed")
	c.running("the job is gone after its time to live, with its pods", func() bool {
		_, err := jobs.Get(ctx, "j", metav1.GetOptions{})
		return apierrors.IsNotFound(err) && len(c.pods()) == 0
	})
}

func TestACronJobStartsJobs(t *testing.T) {
	c := start(t)
	defer c.metricsGrow(map[string]float64{"cronjob_controller_job_creation_skew_duration_seconds_count": 1})()
	ctx, batch := t.Context(), c.Client.BatchV1()
	tmpl := template("v")
	tmpl.Labels, tmpl.Spec.RestartPolicy = nil, v1.RestartPolicyNever
	c.must(batch.CronJobs(ns).Create(ctx, &batchv1.CronJob{
		ObjectMeta: metav1.ObjectMeta{Name: "c"},
		Spec:       batchv1.CronJobSpec{Schedule: "@every 1s", JobTemplate: batchv1.JobTemplateSpec{Spec: batchv1.JobSpec{Template: tmpl}}},
	}, metav1.CreateOptions{}))
	c.eventually("a job", func() bool {
		cj, err := batch.CronJobs(ns).Get(ctx, "c", metav1.GetOptions{})
		return err == nil && len(cj.Status.Active) > 0 && cj.Status.LastScheduleTime != nil
	})
	c.sees("SuccessfulCreate: Created job c-")
}

func TestADaemonSetIsOnEveryNodeAndRolls(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, sets, nodes := t.Context(), c.Client.AppsV1().DaemonSets(ns), c.Client.CoreV1().Nodes()
	c.must(nodes.Create(ctx, &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "tainted"}, Spec: v1.NodeSpec{Taints: []v1.Taint{{Key: "k", Effect: v1.TaintEffectNoSchedule}}}}, metav1.CreateOptions{}))
	c.must(sets.Create(ctx, &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Name: "d"}, Spec: appsv1.DaemonSetSpec{Selector: selector(), Template: template("v1")}}, metav1.CreateOptions{}))
	rolled := func(image string) func() bool {
		return func() bool {
			ds, err := sets.Get(ctx, "d", metav1.GetOptions{})
			pods := c.pods()
			return err == nil && ds.Status.ObservedGeneration == ds.Generation && ds.Status.NumberAvailable == 1 && ds.Status.UpdatedNumberScheduled == 1 && ds.Status.DesiredNumberScheduled == 1 &&
				len(pods) == 1 && pods[0].Spec.Containers[0].Image == image
		}
	}
	ready := func() { // ready nodes have no taints that keep pods away
		for _, name := range []string{"n", "tainted"} {
			c.must(nodes.Patch(ctx, name, types.MergePatchType, []byte(`{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`), metav1.PatchOptions{}, "status"))
		}
	}
	ready()
	c.running("one pod on the one node that it fits", rolled("v1"))
	c.must(sets.Patch(ctx, "d", types.StrategicMergePatchType, []byte(`{"spec":{"template":{"spec":{"containers":[{"name":"c","image":"v2"}]}}}}`), metav1.PatchOptions{}))
	c.running("rolled", rolled("v2"))
	c.kubectl("rollout", "undo", "daemonset/d")
	c.running("rolled back", rolled("v1"))
	if got := c.kubectl("rollout", "status", "daemonset/d"); !strings.Contains(got, "successfully rolled out") {
		t.Errorf("rollout status: %s", got)
	}
	revisions, err := c.Client.AppsV1().ControllerRevisions(ns).List(ctx, metav1.ListOptions{})
	c.must(revisions, err)
	if len(revisions.Items) != 2 {
		t.Errorf("%d revisions", len(revisions.Items))
	}
}

func TestAStatefulSetStartsInOrderWithItsClaims(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, sets, core := t.Context(), c.Client.AppsV1().StatefulSets(ns), c.Client.CoreV1()
	claim := v1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: v1.PersistentVolumeClaimSpec{
		AccessModes: []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce},
		Resources:   v1.VolumeResourceRequirements{Requests: v1.ResourceList{v1.ResourceStorage: resource.MustParse("1Mi")}},
	}}
	c.must(sets.Create(ctx, &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "s"}, Spec: appsv1.StatefulSetSpec{
		Replicas: ptr(int32(2)), ServiceName: "s", Selector: selector(), Template: template("v1"), VolumeClaimTemplates: []v1.PersistentVolumeClaim{claim},
		PersistentVolumeClaimRetentionPolicy: &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{WhenDeleted: "Delete", WhenScaled: "Delete"},
	}}, metav1.CreateOptions{}))
	settled := func(n int32, image string) func() bool {
		return func() bool {
			s, err := sets.Get(ctx, "s", metav1.GetOptions{})
			pods := c.pods()
			return err == nil && s.Status.ObservedGeneration == s.Generation && s.Status.Replicas == n && s.Status.AvailableReplicas == n && s.Status.UpdatedReplicas == n && s.Status.CurrentRevision == s.Status.UpdateRevision &&
				len(pods) == int(n) && !slices.ContainsFunc(pods, func(p v1.Pod) bool { return p.Spec.Containers[0].Image != image })
		}
	}
	c.running("two pods", settled(2, "v1"))
	first, err := core.Pods(ns).Get(ctx, "s-0", metav1.GetOptions{})
	c.must(first, err)
	second, err := core.Pods(ns).Get(ctx, "s-1", metav1.GetOptions{})
	c.must(second, err)
	if second.CreationTimestamp.Before(&first.CreationTimestamp) {
		t.Error("the second came first")
	}
	c.must(core.PersistentVolumeClaims(ns).Get(ctx, "data-s-1", metav1.GetOptions{}))
	c.must(sets.Patch(ctx, "s", types.StrategicMergePatchType, []byte(`{"spec":{"template":{"spec":{"containers":[{"name":"c","image":"v2"}]}}}}`), metav1.PatchOptions{}))
	c.running("updated", settled(2, "v2"))
	c.must(sets.Patch(ctx, "s", types.MergePatchType, []byte(`{"spec":{"replicas":1}}`), metav1.PatchOptions{}))
	c.running("one pod", settled(1, "v2"))
	c.eventually("the claim went with its pod", func() bool {
		claim, err := core.PersistentVolumeClaims(ns).Get(ctx, "data-s-1", metav1.GetOptions{})
		return apierrors.IsNotFound(err) || err == nil && claim.DeletionTimestamp != nil
	})
	c.sees("SuccessfulCreate: Create Pod s-0 in StatefulSet s successful")
}

func TestQuotasAndBudgetsAreSummedUp(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, core := t.Context(), c.Client.CoreV1()
	c.must(core.ResourceQuotas(ns).Create(ctx, &v1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "q"}, Spec: v1.ResourceQuotaSpec{Hard: v1.ResourceList{
		"pods": resource.MustParse("9"), "secrets": resource.MustParse("9"), "configmaps": resource.MustParse("9"), "count/roles.rbac.authorization.k8s.io": resource.MustParse("9"), "services.nodeports": resource.MustParse("9"),
		"gpu.deviceclass.resource.k8s.io/devices": resource.MustParse("9"),
	}}}, metav1.CreateOptions{}))
	c.must(c.Client.PolicyV1().PodDisruptionBudgets(ns).Create(ctx, &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: "b"}, Spec: policyv1.PodDisruptionBudgetSpec{
		Selector: selector(), MaxUnavailable: ptr(intstr.FromString("50%")),
	}}, metav1.CreateOptions{}))
	c.must(c.Client.AppsV1().Deployments(ns).Create(ctx, &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "d"}, Spec: appsv1.DeploymentSpec{Replicas: ptr(int32(2)), Selector: selector(), Template: template("v1")},
	}, metav1.CreateOptions{}))
	used := func(name v1.ResourceName) string {
		q, err := core.ResourceQuotas(ns).Get(ctx, "q", metav1.GetOptions{})
		c.must(q, err)
		n := q.Status.Used[name]
		return n.String()
	}
	c.running("two pods", func() bool { return used("pods") == "2" })
	c.eventually("the config map of every namespace", func() bool { return used("configmaps") == "1" })
	if used("services.nodeports") != "0" || used("count/roles.rbac.authorization.k8s.io") != "0" {
		t.Errorf("nodeports %s, roles %s", used("services.nodeports"), used("count/roles.rbac.authorization.k8s.io"))
	}
	c.running("one disruption allowed", func() bool {
		b, err := c.Client.PolicyV1().PodDisruptionBudgets(ns).Get(ctx, "b", metav1.GetOptions{})
		return err == nil && b.Status.DisruptionsAllowed == 1 && b.Status.ExpectedPods == 2 && b.Status.DesiredHealthy == 1 && b.Status.CurrentHealthy == 2
	})
	c.must(core.ConfigMaps(ns).Create(ctx, &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "m"}}, metav1.CreateOptions{}))
	c.eventually("one config map more", func() bool { return used("configmaps") == "2" })
	claims := c.Client.ResourceV1().ResourceClaims(ns)
	c.must(claims.Create(ctx, &resourceapi.ResourceClaim{ObjectMeta: metav1.ObjectMeta{Name: "c"}, Spec: resourceapi.ResourceClaimSpec{Devices: resourceapi.DeviceClaim{
		Requests: []resourceapi.DeviceRequest{{Name: "r", Exactly: &resourceapi.ExactDeviceRequest{DeviceClassName: "gpu", Count: 2}}},
	}}}, metav1.CreateOptions{}))
	c.eventually("two devices", func() bool { return used("gpu.deviceclass.resource.k8s.io/devices") == "2" })
	c.must(nil, claims.Delete(ctx, "c", metav1.DeleteOptions{}))
	c.eventually("no device", func() bool { return used("gpu.deviceclass.resource.k8s.io/devices") == "0" })
}

// TestRejectedObjectDoesNotConsumeQuota charges the quota as admission does, for an object that is never stored.
func TestRejectedObjectDoesNotConsumeQuota(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, quotas := t.Context(), c.Client.CoreV1().ResourceQuotas(ns)
	c.must(quotas.Create(ctx, &v1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "q"}, Spec: v1.ResourceQuotaSpec{Hard: v1.ResourceList{"pods": resource.MustParse("1")}}}, metav1.CreateOptions{}))
	uses := func(pods string) func() bool {
		return func() bool {
			q, err := quotas.Get(ctx, "q", metav1.GetOptions{})
			c.must(q, err)
			n, counted := q.Status.Used["pods"]
			return counted && n.String() == pods
		}
	}
	c.eventually("no pod counted", uses("0"))
	q, err := quotas.Get(ctx, "q", metav1.GetOptions{})
	c.must(q, err)
	q.Status.Used["pods"] = resource.MustParse("1")
	c.must(quotas.UpdateStatus(ctx, q, metav1.UpdateOptions{}))
	c.eventually("no pod counted any more", uses("0"))
}

func TestStorageVersionMigrationCompletes(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, migrations := t.Context(), c.Client.StoragemigrationV1().StorageVersionMigrations()
	m := &storagemigrationv1.StorageVersionMigration{ObjectMeta: metav1.ObjectMeta{Name: "m"}, Spec: storagemigrationv1.StorageVersionMigrationSpec{Resource: metav1.GroupResource{Resource: "configmaps"}}}
	c.must(migrations.Create(ctx, m, metav1.CreateOptions{}))
	c.eventually("migrated", func() bool {
		m, err := migrations.Get(ctx, "m", metav1.GetOptions{})
		c.must(m, err)
		return m.Status.ResourceVersion != "" && meta.IsStatusConditionTrue(m.Status.Conditions, string(storagemigrationv1.MigrationSucceeded)) &&
			meta.IsStatusConditionFalse(m.Status.Conditions, string(storagemigrationv1.MigrationRunning))
	})
}

func TestPodsLeaveATaintedNode(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, core := t.Context(), c.Client.CoreV1()
	pod := func(name string, seconds *int64) {
		p := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: template("v").Spec}
		p.Spec.NodeName = "n"
		if seconds != nil {
			p.Spec.Tolerations = []v1.Toleration{{Key: "k", Operator: v1.TolerationOpExists, Effect: v1.TaintEffectNoExecute, TolerationSeconds: seconds}}
		}
		c.must(core.Pods(ns).Create(ctx, p, metav1.CreateOptions{}))
	}
	pod("at-once", nil)
	pod("soon", ptr(int64(1)))
	pod("later", ptr(int64(3600)))
	c.must(core.Nodes().Patch(ctx, "n", types.StrategicMergePatchType, []byte(`{"spec":{"taints":[{"key":"k","effect":"NoExecute"}]}}`), metav1.PatchOptions{}))
	c.running("two have left", func() bool { return len(c.pods()) == 1 })
	if left := c.pods()[0]; left.Name != "later" || left.DeletionTimestamp != nil {
		t.Errorf("left: %v", c.shown())
	}
	c.sees("TaintManagerEviction: Marking for deletion Pod default/at-once")
}

// Secrets of type kubernetes.io/service-account-token hold a token that works, whichever comes first: Secret or account.
func TestSecretsGetTheTokenOfTheirAccount(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, core := t.Context(), c.Client.CoreV1()
	meta := metav1.ObjectMeta{GenerateName: "early-", Annotations: map[string]string{v1.ServiceAccountNameKey: "late"}}
	early, err := core.Secrets(ns).Create(ctx, &v1.Secret{ObjectMeta: meta, Type: v1.SecretTypeServiceAccountToken}, metav1.CreateOptions{})
	c.must(early, err)
	c.must(core.ServiceAccounts(ns).Create(ctx, &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "late"}}, metav1.CreateOptions{}))
	late, err := core.Secrets(ns).Create(ctx, &v1.Secret{ObjectMeta: meta, Type: v1.SecretTypeServiceAccountToken}, metav1.CreateOptions{})
	c.must(late, err)
	c.eventually("a token in the Secret that was there first", func() bool {
		early, err = core.Secrets(ns).Get(ctx, early.Name, metav1.GetOptions{})
		c.must(early, err)
		return len(early.Data) == 3
	})
	c.eventually("a token in the Secret that came last", func() bool {
		late, err = core.Secrets(ns).Get(ctx, late.Name, metav1.GetOptions{})
		c.must(late, err)
		return len(late.Data) == 3
	})
	for _, s := range []*v1.Secret{early, late} {
		review, err := c.Client.AuthenticationV1().TokenReviews().Create(ctx, &authenticationv1.TokenReview{
			Spec: authenticationv1.TokenReviewSpec{Token: string(s.Data[v1.ServiceAccountTokenKey])}}, metav1.CreateOptions{})
		c.must(review, err)
		if review.Status.User.Username != "system:serviceaccount:default:late" {
			t.Errorf("%s: %+v", s.Name, review.Status)
		}
		if ca, in := s.Data[v1.ServiceAccountRootCAKey], s.Data[v1.ServiceAccountNamespaceKey]; string(ca) != string(c.CA) || string(in) != ns {
			t.Errorf("%s: namespace %q, ca.crt %q", s.Name, in, ca)
		}
	}
}

func TestTokensAreDeletedWithTheirAccount(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, core := t.Context(), c.Client.CoreV1()
	account, err := core.ServiceAccounts(ns).Create(ctx, &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "a"}}, metav1.CreateOptions{})
	c.must(account, err)
	for _, name := range []string{"a", "default"} {
		c.must(core.Secrets(ns).Create(ctx, &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{v1.ServiceAccountNameKey: name}}, Type: v1.SecretTypeServiceAccountToken}, metav1.CreateOptions{}))
	}
	c.eventually("the token is issued", func() bool {
		secret, err := core.Secrets(ns).Get(ctx, "a", metav1.GetOptions{})
		return err == nil && len(secret.Data) == 3
	})
	c.must(nil, core.ServiceAccounts(ns).Delete(ctx, "a", metav1.DeleteOptions{}))
	c.eventually("its secret is gone", func() bool {
		_, err := core.Secrets(ns).Get(ctx, "a", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	})
	c.must(core.Secrets(ns).Get(ctx, "default", metav1.GetOptions{}))
}

func TestCustomObjectsAreCollectedToo(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, maps := t.Context(), c.Client.CoreV1().ConfigMaps(ns)
	apply := func(manifest string) {
		t.Helper()
		file := filepath.Join(c.Dir, "manifest.yaml")
		if err := os.WriteFile(file, []byte("# YAML\n"+manifest), 0o600); err != nil {
			t.Fatal(err)
		}
		c.kubectl("apply", "-f", file)
	}
	apply(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: boats.example.com}, spec: {
		group: example.com, scope: Namespaced, names: {plural: boats, singular: boat, kind: Boat}, versions: [
			{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`)
	c.kubectl("wait", "--for=condition=Established", "crd/boats.example.com")
	var boat string
	c.eventually("boats are served", func() bool {
		return exec.CommandContext(ctx, "kubectl", "--kubeconfig", c.Kubeconfig, "--cache-dir", c.Dir, "get", "boats").Run() == nil
	})
	apply(`{apiVersion: example.com/v1, kind: Boat, metadata: {name: b}}`)
	boat = c.kubectl("get", "boat", "b", "-o", "jsonpath={.metadata.uid}")
	c.must(maps.Create(ctx, &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "sail", OwnerReferences: []metav1.OwnerReference{
		{APIVersion: "example.com/v1", Kind: "Boat", Name: "b", UID: types.UID(boat)}}}}, metav1.CreateOptions{}))
	m, err := maps.Create(ctx, &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "yard"}}, metav1.CreateOptions{})
	c.must(m, err)
	apply(fmt.Sprintf(`{apiVersion: example.com/v1, kind: Boat, metadata: {name: d, ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: yard, uid: %s}]}}`, m.UID))
	c.kubectl("delete", "boat", "b", "--wait=false")
	c.must(nil, maps.Delete(ctx, "yard", metav1.DeleteOptions{}))
	c.eventually("the sail follows its boat, the boat its yard", func() bool {
		_, err := maps.Get(ctx, "sail", metav1.GetOptions{})
		return apierrors.IsNotFound(err) && strings.Contains(c.kubectl("get", "boats"), "No resources found")
	})
}

func TestManualEndpointsAreMirrored(t *testing.T) {
	c := start(t)
	grown := c.metricsGrow(map[string]float64{`endpoint_slice_mirroring_controller_changes{operation="create"}`: 1, "endpoint_slice_mirroring_controller_num_endpoint_slices": 1})
	ctx, core := t.Context(), c.Client.CoreV1()
	c.must(core.Endpoints(ns).Create(ctx, &v1.Endpoints{ObjectMeta: metav1.ObjectMeta{Name: "m"}, Subsets: []v1.EndpointSubset{
		{Addresses: []v1.EndpointAddress{{IP: "10.1.2.3"}}, Ports: []v1.EndpointPort{{Port: 80}}}}}, metav1.CreateOptions{}))
	c.must(core.Services(ns).Create(ctx, &v1.Service{ObjectMeta: metav1.ObjectMeta{Name: "m"}, Spec: v1.ServiceSpec{Ports: []v1.ServicePort{{Port: 80}}}}, metav1.CreateOptions{}))
	mirrored := func() int {
		list, err := c.Client.DiscoveryV1().EndpointSlices(ns).List(ctx, metav1.ListOptions{LabelSelector: "kubernetes.io/service-name=m"})
		c.must(list, err)
		return len(list.Items)
	}
	c.eventually("one slice", func() bool { return mirrored() == 1 })
	grown()
	c.must(nil, core.Endpoints(ns).Delete(ctx, "m", metav1.DeleteOptions{}))
	c.eventually("no slice", func() bool { return mirrored() == 0 })
}

// Another load balancer, such as MetalLB, may take over Services, and remove addresses that it has not assigned.
func TestAnotherLoadBalancerTakesOver(t *testing.T) {
	t.Parallel()
	c := start(t)
	ctx, core := t.Context(), c.Client.CoreV1()
	ready := []byte(`{"status":{"addresses":[{"type":"InternalIP","address":"192.0.2.1"}],"conditions":[{"type":"Ready","status":"True"}]}}`)
	c.must(core.Nodes().Patch(ctx, "n", types.MergePatchType, ready, metav1.PatchOptions{}, "status"))
	balanced := func(name string) {
		c.must(core.Services(ns).Create(ctx, &v1.Service{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Port: 80}}}}, metav1.CreateOptions{}))
	}
	// seen returns the Service's addresses and the reason of this controller's condition.
	seen := func(name string) string {
		s, err := core.Services(ns).Get(ctx, name, metav1.GetOptions{})
		c.must(s, err)
		text := ""
		for _, in := range s.Status.LoadBalancer.Ingress {
			text += in.IP + " "
		}
		for _, condition := range s.Status.Conditions {
			text += condition.Reason
		}
		return text
	}
	assign := func(name, ingress string) {
		patch := []byte(`{"status":{"loadBalancer":{"ingress":` + ingress + `}}}`)
		c.must(core.Services(ns).Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}, "status"))
	}
	balanced("first")
	c.eventually("the node's address", func() bool { return seen("first") == "192.0.2.1 Assigned" })
	assign("first", "null")
	c.eventually("no address after another controller removed it", func() bool { return seen("first") == "Removed" })
	assign("first", `[{"ip":"198.51.100.7"}]`)
	c.eventually("the other controller's address", func() bool { return seen("first") == "198.51.100.7 " })
	balanced("second")
	c.eventually("the port is free on the nodes", func() bool { return seen("second") == "192.0.2.1 Assigned" })
}
