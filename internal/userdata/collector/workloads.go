package collector

import (
	"context"
	"errors"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

// workload is a pod, or an object that creates pods.
type workload struct {
	kind string // as kubectl takes it
	metav1.ObjectMeta
	template v1.PodTemplateSpec // of a pod, the pod itself
}

func podWorkload(pod *v1.Pod) workload {
	return workload{"pod", pod.ObjectMeta, v1.PodTemplateSpec{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}}
}

// listWorkloads returns the pods, and the built-in workloads from the server's cache. After an error, the list is partial.
func listWorkloads(ctx context.Context, api kubernetes.Interface, pods []v1.Pod) (all []workload, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	cached := metav1.ListOptions{ResourceVersion: "0"}

	// A client returns an empty list with its error.
	deployments, deploymentsErr := api.AppsV1().Deployments("").List(ctx, cached)
	for _, o := range deployments.Items {
		all = append(all, workload{"deployment", o.ObjectMeta, o.Spec.Template})
	}
	statefulSets, statefulSetsErr := api.AppsV1().StatefulSets("").List(ctx, cached)
	for _, o := range statefulSets.Items {
		all = append(all, workload{"statefulset", o.ObjectMeta, o.Spec.Template})
	}
	daemonSets, daemonSetsErr := api.AppsV1().DaemonSets("").List(ctx, cached)
	for _, o := range daemonSets.Items {
		all = append(all, workload{"daemonset", o.ObjectMeta, o.Spec.Template})
	}
	replicaSets, replicaSetsErr := api.AppsV1().ReplicaSets("").List(ctx, cached)
	for _, o := range replicaSets.Items {
		all = append(all, workload{"replicaset", o.ObjectMeta, o.Spec.Template})
	}
	controllers, controllersErr := api.CoreV1().ReplicationControllers("").List(ctx, cached)
	for _, o := range controllers.Items {
		if o.Spec.Template != nil {
			all = append(all, workload{"replicationcontroller", o.ObjectMeta, *o.Spec.Template})
		}
	}
	cronJobs, cronJobsErr := api.BatchV1().CronJobs("").List(ctx, cached)
	for _, o := range cronJobs.Items {
		all = append(all, workload{"cronjob", o.ObjectMeta, o.Spec.JobTemplate.Spec.Template})
	}
	jobs, jobsErr := api.BatchV1().Jobs("").List(ctx, cached)
	for _, o := range jobs.Items {
		all = append(all, workload{"job", o.ObjectMeta, o.Spec.Template})
	}

	for i := range pods {
		all = append(all, podWorkload(&pods[i]))
	}
	return all, errors.Join(deploymentsErr, statefulSetsErr, daemonSetsErr, replicaSetsErr, controllersErr, cronJobsErr, jobsErr)
}

// topOwner returns the workload that users edit to change w, which may be w itself.
func topOwner(w *workload, byUID map[types.UID]*workload) *workload {
	const maxDepth = 2 // a pod's Job's CronJob; references may form a cycle

	for range maxDepth {
		ref := metav1.GetControllerOfNoCopy(w)
		if ref == nil || byUID[ref.UID] == nil || byUID[ref.UID].Namespace != w.Namespace {
			break
		}
		w = byUID[ref.UID]
	}
	return w
}
