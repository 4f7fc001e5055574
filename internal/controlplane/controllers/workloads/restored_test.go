package workloads

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"

	podspec "github.com/proa-project/proa/internal/kube/pods"
)

var returningStatuses = map[string]v1.PodStatus{
	"pending": {Phase: v1.PodPending},
	"unready": {Phase: v1.PodRunning},
	"crashing": {Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{
		{State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}},
	}},
}

func restorePods(pods []*v1.Pod, status v1.PodStatus, now time.Time) {
	for _, p := range pods {
		p.Annotations = map[string]string{podspec.RestoredAnnotation: now.Format(time.RFC3339Nano)}
		p.Status = status
	}
}

func TestAStalledDaemonSetWaitsForItsRestoredPods(t *testing.T) {
	for name, status := range returningStatuses {
		for surge := range 2 {
			c := newDaemonSetCluster(testDaemonSet(surge, 1-surge), 3)
			c.settle()
			c.hash = "h2"
			for range 5 { // no pod of the update gets ready
				c.step()
				for _, p := range c.pods {
					if p.DeletionTimestamp != nil {
						c.move(p)
						break
					}
				}
			}

			restorePods(c.pods, status, c.now)
			if s := c.step(); len(s.remove)+len(s.create) > 0 || s.recheck <= 0 {
				t.Errorf("%s, surge %d: removes %d pods, creates %d, and rechecks in %v", name, surge, len(s.remove), len(s.create), s.recheck)
			}
			c.now = c.now.Add(returnTime)
			if s := c.step(); len(s.remove)+len(s.create) == 0 {
				t.Errorf("%s, surge %d: pods that never return block the rollout", name, surge)
			}
		}
	}
}

func TestAStalledStatefulSetWaitsForItsRestoredPods(t *testing.T) {
	for name, status := range returningStatuses {
		for _, policy := range []appsv1.PodManagementPolicyType{appsv1.OrderedReadyPodManagement, appsv1.ParallelPodManagement} {
			c := newStatefulSetCluster(testStatefulSet(3, func(s *appsv1.StatefulSet) { s.Spec.PodManagementPolicy = policy }))
			c.settle()
			c.update = templateVersion{"r2", &v1.PodTemplateSpec{}}
			c.move(c.step().remove[0])
			c.step() // the pod of the update never gets ready

			restorePods(c.pods, status, c.now)
			if s := c.step(); len(s.remove) > 0 {
				t.Errorf("%s, %s: got %s, want the old pods kept", name, policy, c.shown())
			}
			c.now = c.now.Add(returnTime)
			waitsAnyway := name == "unready" && policy == appsv1.OrderedReadyPodManagement
			if s := c.step(); len(s.remove) == 0 && !waitsAnyway {
				t.Errorf("%s, %s: pods that never return block the rollout", name, policy)
			}
		}
	}
}
