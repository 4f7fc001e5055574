package podstatus

import (
	"encoding/json"
	"strconv"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"pgregory.net/rapid"
)

// TestStatusSurvivesStorage checks that a status is unchanged after the API server has stored it,
// whatever the pod's resources add up to. Otherwise the node would see a difference to report.
func TestStatusSurvivesStorage(t *testing.T) {
	quantity := rapid.Map(rapid.SampledFrom([]string{"0", "1m", "1", "1Gi", "10P", "5Ei", "8Ei", "9E", "900E", "9223372036854775807", "1e30"}), resource.MustParse)
	list := rapid.MapOf(rapid.SampledFrom([]v1.ResourceName{v1.ResourceCPU, v1.ResourceMemory, v1.ResourceEphemeralStorage}), quantity)
	rapid.Check(t, func(t *rapid.T) {
		in := Input{Pod: &v1.Pod{}, Observed: up(), Runtime: "proa", Now: start}
		running := rapid.Bool().Draw(t, "running")
		for i := range rapid.IntRange(1, 4).Draw(t, "containers") {
			name := strconv.Itoa(i)
			in.Pod.Spec.Containers = append(in.Pod.Spec.Containers, v1.Container{
				Name: name, Resources: v1.ResourceRequirements{Requests: list.Draw(t, "requests"), Limits: list.Draw(t, "limits")},
			})
			if running {
				in.Observed.Instances = append(in.Observed.Instances, run(name, 0))
			}
		}
		sent := Generate(in)
		encoded, err := json.Marshal(sent)
		if err != nil {
			t.Fatal(err)
		}
		var stored v1.PodStatus
		if err := json.Unmarshal(encoded, &stored); err != nil {
			t.Fatal(err)
		}
		if !equality.Semantic.DeepEqual(sent, stored) {
			t.Fatalf("the status changes when it is stored: %s", encoded)
		}
	})
}
