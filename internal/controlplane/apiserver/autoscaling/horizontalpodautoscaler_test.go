package autoscaling

import (
	"testing"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
)

func TestStatusHasNoNegativeNumbers(t *testing.T) {
	status := autoscalingv2.HorizontalPodAutoscalerStatus{
		CurrentReplicas: -1, DesiredReplicas: -2,
		Conditions: []autoscalingv2.HorizontalPodAutoscalerCondition{{}, {ObservedGeneration: new(int64(-3))}},
	}
	got := checkHPAStatus(&autoscalingv2.HorizontalPodAutoscaler{Status: status}, nil).ToAggregate().Error()
	want := "[status.conditions[1].observedGeneration: Invalid value: -3: must be greater than or equal to 0, " +
		"status.currentReplicas: Invalid value: -1: must be greater than or equal to 0, " +
		"status.desiredReplicas: Invalid value: -2: must be greater than or equal to 0]"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
