package why

import (
	"context"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/proa-project/proa/internal/cluster/connect"
	"github.com/proa-project/proa/internal/cluster/control"
)

// PodFromAPI is like Pod, for a user who may lack permission to query the nodes.
func PodFromAPI(ctx context.Context, cluster *connect.Cluster, namespace, name string) (any, error) {
	reports, err := collect(ctx, cluster, namespace, name)
	if err != nil {
		return nil, err
	}
	if len(reports) == 0 {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: "pods"}, name)
	}
	if a := reports[0]; a.Explanation == nil && a.Pod.Status.StartTime != nil {
		a.Explanation = fromStatus(a.Pod)
	}
	for _, a := range reports {
		a.Find()
	}
	return reports, nil
}

// fromStatus derives an explanation from a pod's container statuses. It is the fallback for users who may not query the
// node.
func fromStatus(pod *v1.Pod) *control.Explanation {
	e := &control.Explanation{UID: string(pod.UID), Namespace: pod.Namespace, Name: pod.Name}
	for _, s := range append(slices.Clone(pod.Status.InitContainerStatuses), pod.Status.ContainerStatuses...) {
		if w := s.State.Waiting; w != nil {
			e.Waits = append(e.Waits, control.Wait{Subject: s.Name, For: strings.TrimSuffix("the container to start: "+w.Reason+": "+w.Message, ": ")})
		}
	}
	return e
}
