package quota

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/proa-project/proa/internal/kube/boundarytest"
)

func TestHugeDeviceCountsNeverLowerTheUsage(t *testing.T) {
	boundarytest.Check(t, func(t *rapid.T) {
		a, b := boundarytest.Huge().Draw(t, "a"), boundarytest.Huge().Draw(t, "b")
		mode := resourceapi.DeviceAllocationModeExactCount
		if got := devicesByClass(claim("c", exactly("gpu", mode, a), exactly("gpu", mode, b)))["gpu"]; got < max(a, b) {
			t.Fatalf("uses %d devices", got)
		}
	})
}

func TestAHugeGracePeriodKeepsAPodCounted(t *testing.T) {
	boundarytest.Check(t, func(t *rapid.T) {
		p := pod()
		p.DeletionTimestamp, p.DeletionGracePeriodSeconds = &metav1.Time{Time: now}, new(boundarytest.Huge().Draw(t, "grace"))
		if overdue(p, now.Add(time.Hour)) {
			t.Fatal("the pod no longer counts")
		}
	})
}

func TestALongClassNameDoesNotTurnAQuotaOff(t *testing.T) {
	class := strings.Repeat("a", 64)
	p := pod(func(p *v1.Pod) { p.Spec.PriorityClassName = class })
	if !PodInScope(p, v1.ScopedResourceSelectorRequirement{ScopeName: v1.ResourceQuotaScopePriorityClass, Operator: v1.ScopeSelectorOpIn, Values: []string{class}}) {
		t.Error("the pod is not in the scope of its class")
	}
}
