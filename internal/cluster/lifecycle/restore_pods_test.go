package lifecycle

import (
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestARestoreStartsOverThePodsWhoseWorkItRemoves(t *testing.T) {
	for name, c := range map[string]struct {
		policy               v1.RestartPolicy
		phase                v1.PodPhase
		mirror               bool
		withVolumes, without bool
	}{
		"a running job":      {policy: v1.RestartPolicyOnFailure, phase: v1.PodRunning, withVolumes: true, without: true},
		"an unscheduled job": {policy: v1.RestartPolicyNever, phase: v1.PodPending, withVolumes: true, without: true},
		"a finished job":     {policy: v1.RestartPolicyNever, phase: v1.PodSucceeded},
		"a failed job":       {policy: v1.RestartPolicyNever, phase: v1.PodFailed},
		"a server":           {policy: v1.RestartPolicyAlways, phase: v1.PodRunning, withVolumes: true},
		"a static pod":       {policy: v1.RestartPolicyAlways, phase: v1.PodRunning, mirror: true},
	} {
		pod := &v1.Pod{Spec: v1.PodSpec{RestartPolicy: c.policy}, Status: v1.PodStatus{Phase: c.phase}}
		if c.mirror {
			pod.Annotations = map[string]string{v1.MirrorPodAnnotationKey: "hash"}
		}
		if with, without := startsOver(pod, true), startsOver(pod, false); with != c.withVolumes || without != c.without {
			t.Errorf("%s starts over with volumes: %t, and without: %t; want %t and %t", name, with, without, c.withVolumes, c.without)
		}
	}
}
