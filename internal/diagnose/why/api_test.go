package why

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/diagnose/explain"
)

// TestWhyWithoutTheNode checks the output for users who may read a pod but not query its node.
func TestWhyWithoutTheNode(t *testing.T) {
	pod := &v1.Pod{Spec: v1.PodSpec{NodeName: "vm"}, Status: v1.PodStatus{
		Phase: v1.PodPending, StartTime: &metav1.Time{Time: time.Now()},
		ContainerStatuses: []v1.ContainerStatus{{Name: "app", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "no such tag"}}}},
	}}
	a := explain.Report{Pod: pod, Explanation: fromStatus(pod)}
	a.Find()
	if len(a.Findings) != 1 || a.Findings[0].Subject != "app" || a.Findings[0].Because != "ErrImagePull: no such tag" {
		t.Errorf("findings: %+v", a.Findings)
	}
}
