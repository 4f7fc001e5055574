package container

import (
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/node/podlife"
)

func TestStaticPodPriorityAndAppArmorApplyWithoutAPIServer(t *testing.T) {
	pod := testPod()
	pod.Annotations = map[string]string{podlife.AnnotationSource: "file", v1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix + "c": "localhost/strict"}
	pod.Spec.PriorityClassName = "system-node-critical"
	c := &pod.Spec.Containers[0]
	if got := OOMScore(pod, c, 1<<30); got != -997 {
		t.Errorf("OOM score = %d", got)
	}
	if sc, err := securityContext(pod, c, testNode(), Input{}); err != nil || sc.Apparmor.GetLocalhostRef() != "strict" {
		t.Errorf("AppArmor profile = %v, %v", sc.GetApparmor(), err)
	}
}

func TestDebugTargetInASharedPIDNamespace(t *testing.T) {
	for shared, want := range map[bool]runtimeapi.NamespaceMode{false: runtimeapi.NamespaceMode_TARGET, true: runtimeapi.NamespaceMode_POD} {
		pod := testPod()
		pod.Spec.ShareProcessNamespace = &shared
		sc, err := securityContext(pod, &pod.Spec.Containers[0], testNode(), Input{TargetID: "1", VolumeGroups: []int64{7}})
		if err != nil || sc.NamespaceOptions.Pid != want || !slices.Equal(sc.SupplementalGroups, []int64{7}) {
			t.Errorf("shared %t: got %v, %v", shared, sc, err)
		}
	}
}

func TestRareFields(t *testing.T) {
	pod := testPod()
	pod.Spec.HostnameOverride = new(strings.Repeat("a", 62) + ".b")
	pod.Spec.InitContainers = []v1.Container{{Ports: []v1.ContainerPort{{ContainerPort: 80, HostPort: 80}}}}
	if host, _ := hostAndDomain(pod, testNode()); host != strings.Repeat("a", 62) {
		t.Errorf("hostname = %q", host)
	}
	if got, err := fieldValue(pod, "spec.host", testNode()); got != "n1" {
		t.Errorf("spec.host = %q, %v", got, err)
	}
	if got := portMappings(pod); len(got) != 0 {
		t.Errorf("the host port of an init container, which the scheduler does not reserve, is forwarded: %v", got)
	}
}
