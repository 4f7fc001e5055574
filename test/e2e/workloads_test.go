package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// untilStopped is a script that exits as soon as its pod is deleted.
const untilStopped = "trap exit TERM; sleep 3600 & wait"

// workload describes an object of the group apps, whose pods have the label app=NAME. The last three fields are
// additional YAML fields in flow style.
type workload struct{ kind, name, script, spec, pod, container string }

func (w workload) manifest() string {
	return fmt.Sprintf(`---
apiVersion: apps/v1
kind: %[1]s
metadata: {name: %[2]s, namespace: NAMESPACE}
spec: {
  selector: {matchLabels: {app: %[2]s}},
  template: {
    metadata: {labels: {app: %[2]s}},
    spec: {terminationGracePeriodSeconds: 1, containers: [{name: c, image: "busybox:1.28", command: [sh, -c, %[3]q], %[6]s}], %[5]s}},
  %[4]s}
`, w.kind, w.name, w.script+"\n"+untilStopped, w.spec, w.pod, w.container)
}

// podsOf returns the pods with the label app, sorted by name.
func (s *session) podsOf(app string) []v1.Pod {
	s.Helper()
	list, err := s.client.CoreV1().Pods(s.namespace).List(s.Context(), metav1.ListOptions{LabelSelector: "app=" + app})
	if err != nil {
		s.Fatal(err)
	}
	return list.Items
}

// settled waits until the app has exactly that many pods, all of them Ready and none terminating.
func (s *session) settled(app string, count int) (pods []v1.Pod) {
	s.Helper()
	s.until(fmt.Sprintf("%s has %d Ready pods and no others", app, count), func() bool {
		pods = s.podsOf(app)
		return len(pods) == count && !slices.ContainsFunc(pods, func(p v1.Pod) bool {
			return p.DeletionTimestamp != nil || condition(&p, v1.PodReady) != v1.ConditionTrue
		})
	})
	return pods
}

// rolledOut waits for the rollout of KIND/NAME, and for the log of each of its pods.
func (s *session) rolledOut(object string, logs ...string) []v1.Pod {
	s.Helper()
	s.kubectl("rollout", "status", object, "--timeout", patience.String())

	_, app, _ := strings.Cut(object, "/")
	pods := s.settled(app, len(logs))
	for i, pod := range pods {
		s.until(pod.Name+" logs "+logs[i], func() bool {
			log, err := s.client.CoreV1().Pods(s.namespace).GetLogs(pod.Name, &v1.PodLogOptions{}).DoRaw(s.Context())
			return err == nil && strings.TrimSpace(string(log)) == logs[i]
		})
	}
	return pods
}

func TestReplicaSetAdoptsReplacesAndCascades(t *testing.T) {
	t.Parallel()
	s := begin(t)
	set := workload{kind: "ReplicaSet", name: "app", spec: "replicas: 2"}.manifest()
	s.apply(busybox("app", untilStopped, ""))
	s.ready("app")
	s.apply(set)
	s.await("app", "is adopted", func(p *v1.Pod) bool { return metav1.GetControllerOf(p) != nil })
	older := s.settled("app", 2)[1]

	// The controller sees changes of pods in order, so the replacement shows that it has seen the annotation.
	s.kubectl("annotate", "pod", older.Name, v1.PodDeletionCost+"=-1")
	s.kubectl("delete", "pod", "app")
	s.settled("app", 2)

	// Readiness outranks the cost, so the controller must have seen that too. The new generation rules out an old status.
	s.kubectl("patch", "replicaset", "app", "-p", `{"spec": {"minReadySeconds": 1}}`)
	s.shows("2 2", "get", "replicaset", "app", "-o", "jsonpath={.status.observedGeneration} {.status.readyReplicas}")
	s.kubectl("scale", "replicaset", "app", "--replicas=1")
	kept := s.settled("app", 1)[0]
	if kept.UID == older.UID {
		t.Error("the pod with the lowest deletion cost was kept")
	}

	s.kubectl("delete", "replicaset", "app", "--cascade=orphan")
	if orphan := s.ready(kept.Name); len(orphan.OwnerReferences) > 0 || orphan.DeletionTimestamp != nil {
		t.Errorf("the pod was not orphaned: %v", orphan.ObjectMeta)
	}

	s.apply(set)
	s.settled("app", 2)
	s.kubectl("delete", "replicaset", "app", "--cascade=foreground")
	if left := s.podsOf("app"); len(left) > 0 {
		t.Errorf("%d pods outlived a foreground deletion", len(left))
	}
}

func TestDeploymentRollsOutAndBack(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.apply(workload{kind: "Deployment", name: "app", script: "echo ${V:-one}", spec: "replicas: 2"}.manifest())
	s.rolledOut("deployment/app", "one", "one")

	s.kubectl("set", "env", "deployment/app", "V=two")
	s.rolledOut("deployment/app", "two", "two")

	s.kubectl("rollout", "undo", "deployment/app")
	s.rolledOut("deployment/app", "one", "one")
	s.contains(s.kubectl("rollout", "history", "deployment/app"), "\n2 ", "\n3 ")

	s.kubectl("delete", "deployment/app")
	s.settled("app", 0)
}

func TestStatefulSetKeepsNamesAndClaims(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.apply(workload{
		kind: "StatefulSet", name: "db",
		script:    "echo $HOSTNAME=${V:-one} >>/data/starts; xargs </data/starts",
		container: "volumeMounts: [{name: data, mountPath: /data}]",
		spec: `replicas: 2, updateStrategy: {rollingUpdate: {partition: 1}}, persistentVolumeClaimRetentionPolicy: {whenScaled: Delete},
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}]`,
	}.manifest())
	s.rolledOut("statefulset/db", "db-0=one", "db-1=one")

	s.kubectl("set", "env", "statefulset/db", "V=two")
	s.rolledOut("statefulset/db", "db-0=one", "db-1=one db-1=two")

	volume := s.kubectl("get", "pvc", "data-db-1", "-o", "jsonpath={.spec.volumeName}")
	s.kubectl("scale", "statefulset/db", "--replicas=1")
	s.kubectl("wait", "--for=delete", "pv/"+volume, "--timeout", patience.String())
	s.shows("persistentvolumeclaim/data-db-0", "get", "pvc", "-o", "name")
}

func TestDaemonSetFollowsItsTemplateAndSelector(t *testing.T) {
	t.Parallel()
	s := begin(t)
	const surge = "updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}"
	s.apply(workload{kind: "DaemonSet", name: "agent", script: "echo ${V:-one}", spec: surge}.manifest())
	pod := s.rolledOut("daemonset/agent", "one")[0]
	s.contains(fmt.Sprint(pod.Spec.Tolerations), v1.TaintNodeUnschedulable, v1.TaintNodeDiskPressure)

	s.kubectl("set", "env", "daemonset/agent", "V=two")
	s.rolledOut("daemonset/agent", "two")

	s.kubectl("patch", "daemonset/agent", "-p", `{"spec": {"template": {"spec": {"nodeSelector": {"absent": "label"}}}}}`)
	s.settled("agent", 0)
}

func TestJobsCompleteFailAndRunOnSchedule(t *testing.T) {
	t.Parallel()
	s := begin(t)
	const template = `template: {spec: {restartPolicy: Never,
    containers: [{name: c, image: "busybox:1.28", command: [sh, -c, "echo ran; exit $JOB_COMPLETION_INDEX"]}]}}`
	s.apply(`
apiVersion: batch/v1
kind: Job
metadata: {name: indexed, namespace: NAMESPACE}
spec: {completionMode: Indexed, completions: 2, parallelism: 2, backoffLimitPerIndex: 9, ` + template + `,
  podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: In, values: [1]}}]}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: yearly, namespace: NAMESPACE}
spec: {schedule: "0 0 1 1 *", timeZone: Asia/Tokyo, jobTemplate: {spec: {` + template + `}}}
`)
	s.kubectl("wait", "--for=condition=Failed", "job/indexed", "--timeout", patience.String())
	s.shows("0 1 1", "get", "job/indexed", "-o", "jsonpath={.status.completedIndexes} {.status.failedIndexes} {.status.failed}")
	s.kubectl("patch", "job/indexed", "-p", `{"spec": {"ttlSecondsAfterFinished": 0}}`)
	s.shows("", "get", "jobs,pods", "-o", "name")

	// A missed start is made up for immediately, so the test need not wait for a full minute.
	s.kubectl("patch", "cronjob/yearly", "--subresource=status", "-p", `{"status": {"lastScheduleTime": "2020-01-01T00:00:00Z"}}`)
	s.kubectl("wait", "--for=jsonpath={.status.lastSuccessfulTime}", "cronjob/yearly", "--timeout", patience.String())
	s.shows("ran", "logs", "-l", "job-name")
}

func TestAutoscalerFollowsRealUsage(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.apply(workload{kind: "Deployment", name: "app", script: "head -c 8000000 /dev/zero >/dev/shm/ballast; echo full"}.manifest())
	s.rolledOut("deployment/app", "full")

	s.kubectl("autoscale", "deployment/app", "--max=2", "--memory=4Mi")
	s.settled("app", 2)
}
