package stored

import (
	"reflect"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestEverySourceOutsideThePodIsSharedUnlessItIsReadOnly(t *testing.T) {
	isShared := func(source v1.VolumeSource, readOnly bool) bool {
		return len(WrittenOutside(&v1.PodSpec{
			Volumes:    []v1.Volume{{Name: "v", VolumeSource: source}},
			Containers: []v1.Container{{VolumeMounts: []v1.VolumeMount{{Name: "v", ReadOnly: readOnly}}}},
		})) > 0
	}

	own := []string{"EmptyDir", "GitRepo", "Image", "Secret", "ConfigMap", "DownwardAPI", "Projected", "PersistentVolumeClaim", "Ephemeral"}
	for field := range reflect.TypeFor[v1.VolumeSource]().Fields() {
		var source v1.VolumeSource
		reflect.ValueOf(&source).Elem().FieldByIndex(field.Index).Set(reflect.New(field.Type.Elem()))
		if got, want := isShared(source, false), !slices.Contains(own, field.Name); got != want {
			t.Errorf("%s: shared is %t, want %t", field.Name, got, want)
		}
		if isShared(source, true) {
			t.Errorf("%s counts as shared, although its mount is read-only", field.Name)
		}
	}

	for _, readOnly := range []bool{false, true} {
		for _, source := range []v1.VolumeSource{
			{CSI: &v1.CSIVolumeSource{ReadOnly: &readOnly}}, {NFS: &v1.NFSVolumeSource{ReadOnly: readOnly}},
		} {
			if got := isShared(source, false); got == readOnly {
				t.Errorf("%v: shared is %t, want %t", &source, got, !readOnly)
			}
		}
	}
}
