package admit

import (
	"slices"
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
)

func TestNewClassIsProtected(t *testing.T) {
	for _, sent := range [][]string{nil, {"a/b"}, {"kubernetes.io/vac-protection"}} {
		class := &storagev1.VolumeAttributesClass{ObjectMeta: metav1.ObjectMeta{Finalizers: sent}}
		a := admission.NewAttributesRecord(class, nil, schema.GroupVersionKind{}, "", "",
			storagev1.SchemeGroupVersion.WithResource("volumeattributesclasses"), "", admission.Create, nil, false, nil)
		if err := ProtectVolumeAttributesClassesInUse().(admission.MutationInterface).Admit(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
		want := append(slices.DeleteFunc(slices.Clone(sent), func(f string) bool { return f == "kubernetes.io/vac-protection" }), "kubernetes.io/vac-protection")
		if !slices.Equal(class.Finalizers, want) {
			t.Errorf("%v: %v", sent, class.Finalizers)
		}
	}
}
