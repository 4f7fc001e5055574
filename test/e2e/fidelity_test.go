package e2e

import "testing"

func TestWhatWorksOnlyOnProaFailsAStrictWait(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.kubectl("create", "configmap", "knobs", "--from-literal=a=1")
	s.apply(busybox("p", "sleep 1000", `  securityContext: {runAsGroup: 5}
  volumes: [{name: knobs, configMap: {name: knobs}}, {name: image, image: {reference: "busybox:1.28"}},
    {name: other, configMap: {name: knobs}}]`) +
		"    volumeMounts: [{name: knobs, mountPath: /knobs}, {name: image, mountPath: /file, subPath: bin/busybox},\n" +
		"      {name: other, mountPath: /knobs/file, subPath: a}]")
	s.ready("p")
	s.kubectl("patch", "configmap", "knobs", "-p", `{"data": {"a": "2"}}`)
	s.hasEvents("[GroupWithoutUser]", "[ImageFileSubPath]", "[VolumeUpdate]", "[FileInVolume]")
	strict := func(want string) {
		t.Helper()
		out, err := s.cluster.Proa(t.Context(), "why", "-n", s.namespace, "--wait=1m", "--strict", "--except=ImageFileSubPath")
		if err == nil {
			t.Fatalf("the wait succeeded:\n%s", out)
		}
		s.contains(out+err.Error(), "works only on proa: "+want)
	}
	strict("FileInVolume, GroupWithoutUser, VolumeUpdate")

	s.kubectl("delete", "pod", "p", "--wait=false", "--grace-period=600")
	s.hasEvents("Killing")
	s.kubectl("delete", "pod", "p", "--grace-period=1")
	s.hasEvents("[ShorterGracePeriod]")
	strict("FileInVolume, GroupWithoutUser, ShorterGracePeriod, VolumeUpdate")

	s.kubectl("delete", "namespace", s.namespace)
	s.awaitOutput([]string{"get", "events", "-n", "default", "--field-selector=involvedObject.name=" + s.namespace},
		"[GroupWithoutUser]", "[VolumeUpdate]")
}
