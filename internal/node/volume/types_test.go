package volume

import (
	"reflect"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/pods"
)

// unsupportedTypes are the volume sources that this node has no volume type for, on purpose: CSI drivers replace them.
// docs/guides/storage.md names the others.
var unsupportedTypes = []string{
	"awsElasticBlockStore", "azureDisk", "azureFile", "cephfs", "cinder", "fc", "flexVolume", "flocker", "gcePersistentDisk", "gitRepo", "glusterfs",
	"iscsi", "photonPersistentDisk", "portworxVolume", "quobyte", "rbd", "scaleIO", "storageos", "vsphereVolume",
}

// TestEveryVolumeSource checks that each volume source of the API either has a volume type or is named as unsupported, so that a
// new version of the API can't bring one that is forgotten.
func TestEveryVolumeSource(t *testing.T) {
	for name, source := range eachSource[v1.VolumeSource](t) {
		vol := &v1.Volume{Name: "v", VolumeSource: source}
		if pods.ClaimName(&v1.Pod{}, vol) != "" || vol.PersistentVolumeClaim != nil {
			continue // the type is that of the PersistentVolume
		}
		kind, _, err := podVolumeType(vol)
		checkType(t, name, kind, err)
	}
	for name, source := range eachSource[v1.PersistentVolumeSource](t) {
		kind, _, err := persistentVolumeType(&v1.PersistentVolume{Spec: v1.PersistentVolumeSpec{PersistentVolumeSource: source}}, "/storage")
		checkType(t, name, kind, err)
	}
}

func checkType(t *testing.T, source string, kind volumeType, err error) {
	t.Helper()
	unsupported := slices.Contains(unsupportedTypes, source)
	switch {
	case err != nil && !unsupported:
		t.Errorf("%s: %v: add a volumeType for it, or name it in unsupportedTypes", source, err)
	case err == nil && unsupported:
		t.Errorf("%s has a volume type: remove it from unsupportedTypes", source)
	case err == nil && kind.plugin() == "":
		t.Errorf("%s: its volume type has no plugin name", source)
	}
}

// eachSource returns, by their names in manifests, values of S that each have one of its fields set.
func eachSource[S any](t *testing.T) map[string]S {
	t.Helper()
	out := map[string]S{}
	for i := range reflect.TypeFor[S]().NumField() {
		var source S
		field := reflect.ValueOf(&source).Elem().Field(i)
		field.Set(reflect.New(field.Type().Elem()))
		out[sourceField(source)] = source
	}
	return out
}

// TestPlugin checks the names by which the node's metrics count volumes.
func TestPlugin(t *testing.T) {
	claim, volume := claimFor("data", v1.PersistentVolumeSource{HostPath: &v1.HostPathVolumeSource{Path: t.TempDir()}})
	r := newRig(t, claim, volume)
	pod := podWith(
		volumeOf("scratch", v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}),
		volumeOf("data", v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}),
	)
	check := func(volume, want string, wantReady bool) {
		t.Helper()
		if got, ready := r.m.Plugin(pod, volume); got != want || ready != wantReady {
			t.Errorf("%s: %q, ready %v; want %q, %v", volume, got, ready, want, wantReady)
		}
	}
	check("scratch", "kubernetes.io/empty-dir", false)
	check("data", "N/A", false)
	r.setup(pod)
	check("scratch", "kubernetes.io/empty-dir", true)
	check("data", "kubernetes.io/host-path", true)

	driver := v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: "disks.example.com"}}
	if got := pluginName(&csiVolume{}, &v1.PersistentVolume{Spec: v1.PersistentVolumeSpec{PersistentVolumeSource: driver}}); got != "kubernetes.io/csi:disks.example.com" {
		t.Errorf("a driver's volume: %q", got)
	}
	if got := pluginName(&csiVolume{inline: &v1.CSIVolumeSource{Driver: "secrets.example.com"}}, nil); got != "kubernetes.io/csi:secrets.example.com" {
		t.Errorf("a driver's inline volume: %q", got)
	}
}
