package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.uber.org/goleak"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/loop"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/runtime/crifake"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

func TestMain(m *testing.M) {
	hosttest.Overlap(8) // the agents mostly wait for their timers
	goleak.VerifyTestMain(m)
}

func TestRunsAndDeletesAPod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start()
	f.create(pod("web", v1.Container{Name: "app"}))
	f.eventually("ready", func() bool { return f.ready("web") })
	got := f.get("web").Status
	if got.PodIP == "" || got.HostIP != "192.168.1.2" || got.StartTime == nil || got.Phase != v1.PodRunning {
		t.Errorf("status %+v", got)
	}
	c := got.ContainerStatuses[0]
	if !strings.Contains(c.ContainerID, "://") || c.ImageID == "" || c.RestartCount != 0 {
		t.Errorf("container status %+v", c)
	}
	hosts, err := os.ReadFile(filepath.Join(f.dir, "pods/uid-web/etc-hosts"))
	if err != nil || !strings.Contains(string(hosts), got.PodIP) {
		t.Errorf("hosts file %q %v", hosts, err)
	}
	f.delete("web", 5)
	f.eventually("gone from the API", func() bool { return f.get("web") == nil })
	f.eventually("gone from the node", f.nothingLeft)
	f.eventually("forgotten", func() bool { return len(f.agent.Pods()) == 0 })
	if left, _ := os.ReadDir(filepath.Join(f.dir, "node/pods")); len(left) != 0 {
		t.Errorf("journal has %v", left)
	}
	if why := f.agent.Why("default", "web"); len(why) != 1 || why[0].GoneAt.IsZero() || len(why[0].Log) == 0 {
		t.Errorf("why: %+v", why)
	}
}

func TestEvents(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start()
	f.create(pod("web", v1.Container{Name: "app"}))
	f.eventually("the usual events", func() bool {
		list, err := f.client.CoreV1().Events("default").List(context.Background(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		seen := map[string]string{}
		for _, e := range list.Items {
			if e.InvolvedObject.FieldPath == "spec.containers{app}" && e.Source.Component == "kubelet" {
				seen[e.Reason] = e.Message
			}
		}
		return seen["Pulling"] == `Pulling image "busybox"` && seen["Pulled"] != "" && seen["Created"] != "" && seen["Started"] != ""
	})
}

func TestRestarts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.policy.RestartInitial, f.policy.RestartMax = time.Millisecond, time.Millisecond
	f.runtime.Script("app", crifake.Program{ExitAtOnce: true, ExitCode: 3}, crifake.Program{ExitAtOnce: true, ExitCode: 4}, crifake.Program{})
	f.start()
	f.create(pod("web", v1.Container{Name: "app"}))
	f.eventually("restarted twice and ready", func() bool {
		return f.ready("web") && f.get("web").Status.ContainerStatuses[0].RestartCount == 2
	})
	last := f.get("web").Status.ContainerStatuses[0].LastTerminationState.Terminated
	if last == nil || last.ExitCode != 4 || last.Reason != "Error" {
		t.Errorf("last state %+v", last)
	}
	const want = `
# HELP kubelet_terminated_containers_total Cumulative number of container terminations.
# TYPE kubelet_terminated_containers_total counter
kubelet_terminated_containers_total{container_type="container",exit_code="3",reason="Error"} 1
kubelet_terminated_containers_total{container_type="container",exit_code="4",reason="Error"} 1
`
	if err := testutil.GatherAndCompare(f.agent.cfg.Metrics.Agent, strings.NewReader(want), "kubelet_terminated_containers_total"); err != nil {
		t.Error(err)
	}
}

func TestCrashLoopIsShown(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runtime.Script("app", crifake.Program{ExitAtOnce: true, ExitCode: 1})
	f.start()
	f.create(pod("web", v1.Container{Name: "app"}))
	f.eventually("CrashLoopBackOff", func() bool {
		p := f.get("web")
		w := firstWaiting(p)
		if w == nil || w.Reason != "CrashLoopBackOff" || p.Status.ContainerStatuses[0].RestartCount == 0 {
			return false
		}

		// On a busy host, the first backoff may be over by now.
		delay := 10 * time.Second << (p.Status.ContainerStatuses[0].RestartCount - 1)
		return w.Message == fmt.Sprintf("back-off %s restarting failed container=app pod=web_default(uid-web)", delay)
	})
}

func firstWaiting(p *v1.Pod) *v1.ContainerStateWaiting {
	if p == nil || len(p.Status.ContainerStatuses) == 0 {
		return nil
	}
	return p.Status.ContainerStatuses[0].State.Waiting
}

func TestImagePullError(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runtime.AddRemote("busybox", crifake.Remote{Err: errors.New("manifest unknown")})
	f.start()
	f.create(pod("web", v1.Container{Name: "app"}))
	f.eventually("ErrImagePull", func() bool {
		w := firstWaiting(f.get("web"))
		return w != nil && w.Reason == "ErrImagePull" && strings.Contains(w.Message, "manifest unknown")
	})
}

// TestPrivateImages checks that pods need a password for an image that another one has pulled with it, also after a restart of
// the agent and while the registry is away.
func TestPrivateImages(t *testing.T) {
	const image = "r.example/private:1"
	f := newFixture(t)
	f.runtime.AddRemote(image, crifake.Remote{Username: "me", Password: "right"})
	for _, password := range []string{"right", "wrong"} {
		secret := &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: password, Namespace: "default", UID: types.UID(password)}, Type: v1.SecretTypeDockerConfigJson, Data: map[string][]byte{
			v1.DockerConfigJsonKey: fmt.Appendf(nil, `{"auths":{"r.example":{"username":"me","password":%q}}}`, password)}}
		if _, err := f.client.CoreV1().Secrets("default").Create(t.Context(), secret, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	create := func(name string, policy v1.PullPolicy, secrets ...string) {
		p := pod(name, v1.Container{Name: "app", Image: image})
		p.Spec.Containers[0].ImagePullPolicy = policy
		for _, s := range secrets {
			p.Spec.ImagePullSecrets = append(p.Spec.ImagePullSecrets, v1.LocalObjectReference{Name: s})
		}
		f.create(p)
	}
	rejected := func(name, reason string) {
		f.eventually(name+" is rejected", func() bool { w := firstWaiting(f.get(name)); return w != nil && w.Reason == reason })
	}
	f.start()
	create("first", v1.PullIfNotPresent, "right")
	f.eventually("the first pod is ready", func() bool { return f.ready("first") })
	create("without", v1.PullIfNotPresent)
	rejected("without", "ErrImagePull")
	f.kill()
	f.runtime.AddRemote(image, crifake.Remote{Err: errors.New("away")})
	f.start()
	create("wrong", v1.PullIfNotPresent, "wrong")
	rejected("wrong", "ErrImagePull")
	create("never", v1.PullNever)
	rejected("never", "ErrImageNeverPull")
	create("right", v1.PullNever, "wrong", "right")
	f.eventually("another pod with the password is ready", func() bool { return f.ready("right") })
}

func TestMissingConfigMap(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start()
	f.create(pod("web", v1.Container{Name: "app", Env: []v1.EnvVar{{Name: "A", ValueFrom: &v1.EnvVarSource{
		ConfigMapKeyRef: &v1.ConfigMapKeySelector{LocalObjectReference: v1.LocalObjectReference{Name: "cm"}, Key: "a"}}}}}))
	f.eventually("CreateContainerConfigError", func() bool {
		w := firstWaiting(f.get("web"))
		return w != nil && w.Reason == "CreateContainerConfigError" && w.Message == `configmap "cm" not found`
	})
	cm := &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "cm", Namespace: "default"}, Data: map[string]string{"a": "b"}}
	if _, err := f.client.CoreV1().ConfigMaps("default").Create(context.Background(), cm, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	f.eventually("ready once it is there", func() bool { return f.ready("web") })
}

func TestInitContainersAndProbes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runtime.Script("setup", crifake.Program{ExitAtOnce: true})
	f.start()
	p := pod("web", v1.Container{Name: "app", ReadinessProbe: &v1.Probe{ProbeHandler: v1.ProbeHandler{TCPSocket: &v1.TCPSocketAction{Port: intstr.FromInt(80)}}}})
	p.Spec.InitContainers = []v1.Container{{Name: "setup", Image: "busybox"}}
	f.create(p)
	f.eventually("running, not ready", func() bool {
		pod := f.get("web")
		return pod.Status.Phase == v1.PodRunning && !f.ready("web")
	})
	f.eventually("probed", func() bool { return f.probes.send(p.UID, podlife.Readiness, podlife.Success) })
	f.eventually("ready", func() bool { return f.ready("web") })
}

func TestPodSucceeds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runtime.Script("app", crifake.Program{ExitAtOnce: true})
	f.start()
	p := pod("job", v1.Container{Name: "app"})
	p.Spec.RestartPolicy = v1.RestartPolicyNever
	f.create(p)
	f.eventually("Succeeded", func() bool { p := f.get("job"); return p != nil && p.Status.Phase == v1.PodSucceeded })
	f.eventually("volumes and cgroup released", func() bool { return len(f.volumes.list()) == 0 && len(f.cgroups.list()) == 0 })
	if len(f.containers()) != 1 {
		t.Errorf("the exited container's record is gone")
	}
	f.delete("job", 0)
	f.eventually("gone", func() bool { return f.get("job") == nil && f.nothingLeft() })
}

func TestRejectsPodThatDoesNotFit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start()
	p := pod("big", v1.Container{Name: "app"})
	p.Spec.NodeSelector = map[string]string{"disk": "ssd"}
	f.create(p)
	f.eventually("Failed, NodeAffinity", func() bool {
		p := f.get("big")
		return p.Status.Phase == v1.PodFailed && p.Status.Reason == "NodeAffinity"
	})
}

// TestForcedDeletionFreesResources checks that the requests of a pod that was deleted by force are
// free immediately: the scheduler counts them as free, though the containers still have their grace
// period.
func TestForcedDeletionFreesResources(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runtime.Script("app", crifake.Program{IgnoreTerm: true})
	f.start()
	all := func(name string) *v1.Pod {
		p := pod(name, v1.Container{Name: "app", Resources: v1.ResourceRequirements{Requests: testNode.Status.Capacity}})
		p.Spec.TerminationGracePeriodSeconds = new(int64(600))
		return p
	}
	f.create(all("old"))
	f.eventually("ready", func() bool { return f.ready("old") })
	if err := f.client.Tracker().Delete(v1.SchemeGroupVersion.WithResource("pods"), "default", "old"); err != nil {
		t.Fatal(err)
	}
	f.create(all("next"))
	f.eventually("taken", func() bool {
		return slices.Contains([]v1.PodPhase{v1.PodRunning, v1.PodFailed}, f.get("next").Status.Phase)
	})
	if p := f.get("next"); p.Status.Phase != v1.PodRunning {
		t.Errorf("%s: %s", p.Status.Reason, p.Status.Message)
	}
}

// TestDeferredResizeIsGrantedLater checks that a deferred resize is granted when another pod
// shrinks.
func TestDeferredResizeIsGrantedLater(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start()
	cpu := func(amount string) v1.ResourceRequirements {
		return v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse(amount)}}
	}
	resize := func(name, amount string) {
		p := f.get(name).DeepCopy()
		p.Generation++
		p.Spec.Containers[0].Resources = cpu(amount)
		if _, err := f.client.CoreV1().Pods("default").Update(t.Context(), p, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	for name, amount := range map[string]string{"big": "2500m", "small": "1"} {
		f.create(pod(name, v1.Container{Name: "app", Resources: cpu(amount)}))
		f.eventually("ready", func() bool { return f.ready(name) })
	}
	resize("small", "2500m")
	f.eventually("deferred", func() bool {
		return slices.ContainsFunc(f.get("small").Status.Conditions, func(c v1.PodCondition) bool {
			return c.Type == v1.PodResizePending && c.Reason == v1.PodReasonDeferred
		})
	})
	resize("big", "1")
	f.eventually("granted", func() bool {
		r := f.get("small").Status.ContainerStatuses[0].Resources
		return r != nil && r.Requests.Cpu().MilliValue() == 2500
	})
}

// TestReadsNodeBeforeRejectingPod checks that a pod is not rejected because a node label is newer
// than the agent's cache.
func TestReadsNodeBeforeRejectingPod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	labelled := testNode.DeepCopy()
	labelled.Labels = map[string]string{"disk": "ssd"}
	if err := f.client.Tracker().Add(labelled); err != nil {
		t.Fatal(err)
	}
	f.start()
	p := pod("choosy", v1.Container{Name: "app"})
	p.Spec.NodeSelector = map[string]string{"disk": "ssd"}
	f.create(p)
	f.eventually("Running", func() bool { return f.get("choosy").Status.Phase == v1.PodRunning })
}

// TestPodsSurviveAgentRestart checks that containers keep running while the agent is down, that the exit
// code of one that exited meanwhile is reported, and that a pod that was deleted meanwhile is terminated.
func TestPodsSurviveAgentRestart(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start()
	for _, name := range []string{"stays", "ends", "deleted"} {
		p := pod(name, v1.Container{Name: name})
		if name == "ends" {
			p.Spec.RestartPolicy = v1.RestartPolicyNever
		}
		f.create(p)
	}
	f.eventually("all ready", func() bool { return f.ready("stays") && f.ready("ends") && f.ready("deleted") })
	before := f.get("stays").Status.ContainerStatuses[0].ContainerID
	f.kill()
	for _, c := range f.containers() {
		if c.Metadata.Name == "ends" {
			f.runtime.Exit(c.Id, 7)
		}
	}
	if err := f.client.CoreV1().Pods("default").Delete(context.Background(), "deleted", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	f.start()
	if _, known := f.agent.Pod(t.Context(), "default", "stays"); !known { // kubectl exec immediately
		t.Error("the started agent does not know a pod that runs")
	}
	f.eventually("the exit code", func() bool {
		p := f.get("ends")
		return p.Status.Phase == v1.PodFailed && p.Status.ContainerStatuses[0].State.Terminated.ExitCode == 7
	})
	f.eventually("the deleted pod's container gone", func() bool {
		for _, c := range f.containers() {
			if c.Metadata.Name == "deleted" {
				return false
			}
		}
		return true
	})
	f.eventually("the pod that stays", func() bool { return f.ready("stays") })
	s := f.get("stays").Status.ContainerStatuses[0]
	if s.ContainerID != before || s.RestartCount != 0 {
		t.Errorf("the container changed from %s to %s, %d restarts", before, s.ContainerID, s.RestartCount)
	}
	if n := len(f.runtime.Calls("StartContainer")); n != 3 {
		t.Errorf("%d containers were started, want 3", n)
	}
}

// TestOrphans checks that pods in the runtime that are in no source are terminated.
func TestOrphans(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	sandbox := &runtimeapi.PodSandboxConfig{
		Metadata: &runtimeapi.PodSandboxMetadata{Name: "old", Namespace: "default", Uid: "uid-old"},
		Labels:   map[string]string{"io.kubernetes.pod.uid": "uid-old"},
	}
	if _, err := f.runtime.RunPodSandbox(context.Background(), &runtimeapi.RunPodSandboxRequest{Config: sandbox}); err != nil {
		t.Fatal(err)
	}
	f.volumes.present["uid-older"] = true
	f.start()
	f.eventually("nothing left", f.nothingLeft)
}

// TestHangingVolumeAffectsNoOtherPod checks that a volume whose set-up hangs, for example in a CSI
// driver, delays only its own pod, and that this pod can be deleted.
func TestHangingVolumeAffectsNoOtherPod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.volumes.hang = map[types.UID]bool{"uid-stuck": true}
	f.start()
	f.create(pod("stuck", v1.Container{Name: "app"}))
	f.eventually("volumes are being set up", func() bool {
		why := f.agent.Why("default", "stuck")
		return len(why) == 1 && slices.ContainsFunc(why[0].InFlight, func(a loop.InFlight) bool { return a.Kind == podlife.MountVolumes })
	})
	f.create(pod("web", v1.Container{Name: "app"}))
	f.eventually("the other pod is ready", func() bool { return f.ready("web") })
	f.delete("stuck", 1)
	f.eventually("deleted", func() bool { return f.get("stuck") == nil })
}

func TestRuntimeErrors(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.policy.RetryInitial = time.Millisecond
	for _, method := range []string{"RunPodSandbox", "CreateContainer", "ListContainers", "ContainerStatus", "StopPodSandbox", "RemovePodSandbox"} {
		f.runtime.Fail(method, fmt.Errorf("%s is tired", method), 1)
	}
	f.start()
	f.create(pod("web", v1.Container{Name: "app"}))
	f.eventually("ready all the same", func() bool { return f.ready("web") })
	f.delete("web", 1)
	f.eventually("gone all the same", func() bool { return f.get("web") == nil && f.nothingLeft() })
}

func TestARestoredPodStartsOverUnlessItHasKeptRunning(t *testing.T) {
	t.Parallel()
	for _, agentIsDown := range []bool{false, true} {
		f := newFixture(t)
		f.runtime.Script("job", crifake.Program{ExitAtOnce: true}, crifake.Program{})
		f.start()
		job := pod("job", v1.Container{Name: "job"})
		job.Spec.RestartPolicy = v1.RestartPolicyNever
		f.create(job)
		f.create(pod("web", v1.Container{Name: "web"}))
		f.eventually("the job's end", func() bool { return f.ready("web") && f.get("job").Status.Phase == v1.PodSucceeded })
		web := f.get("web")

		if agentIsDown {
			f.kill()
		}
		for _, restored := range []*v1.Pod{web.DeepCopy(), job} {
			restored.Annotations = map[string]string{pods.RestoredAnnotation: "now"}
			if _, err := f.client.CoreV1().Pods("default").Update(t.Context(), restored, metav1.UpdateOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		if agentIsDown {
			f.start()
		}
		f.eventually("the job's second run", func() bool { return f.ready("job") })

		// The restore counts only once.
		f.kill()
		for _, c := range f.containers() {
			if c.Metadata.Name == "job" {
				f.runtime.Exit(c.Id, 0)
			}
		}
		f.start()
		f.eventually("the job's second end", func() bool { return f.get("job").Status.Phase == v1.PodSucceeded })
		if starts := len(f.runtime.Calls("StartContainer")); starts != 3 {
			t.Errorf("agent down: %t: %d containers were started, want the job twice and web once", agentIsDown, starts)
		}
	}
}
