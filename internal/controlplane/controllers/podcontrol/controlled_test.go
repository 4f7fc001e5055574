package podcontrol

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The cache may observe an adoption between the two index lookups.
func TestAnObjectIsFoundWhileItIsAdopted(t *testing.T) {
	owner := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", UID: "owner"}}
	at, adopted := orphansOf("ns"), false
	c := Controlled[*v1.Pod]{find: func(key string) (found []*v1.Pod) {
		if key == at {
			found = []*v1.Pod{{ObjectMeta: metav1.ObjectMeta{UID: "adopted"}}}
		}
		if !adopted {
			at, adopted = "owner", true
		}
		return found
	}}
	if got := c.ByOrNone(owner); len(got) != 1 {
		t.Errorf("found %d times", len(got))
	}
	if got := (Controlled[*v1.Pod]{find: func(string) []*v1.Pod { return []*v1.Pod{{ObjectMeta: metav1.ObjectMeta{UID: "adopted"}}} }}).ByOrNone(owner); len(got) != 1 {
		t.Errorf("found %d times, as an orphan and as adopted", len(got))
	}
}
