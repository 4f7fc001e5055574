package apiserver

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// patchConvertor is the convertor for strategic merge patches and the field manager. It strips managedFields from the
// stored object they work on. Otherwise every patch would decode and encode them, although they are most of a running
// pod's size and the field manager uses the stored ones anyway, unless the request sets its own.
type patchConvertor struct{ runtime.ObjectConvertor }

func (c patchConvertor) ConvertToVersion(in runtime.Object, target runtime.GroupVersioner) (runtime.Object, error) {
	out, err := c.ObjectConvertor.ConvertToVersion(in, target)
	if gv, ok := target.(schema.GroupVersion); err != nil || !ok || gv.Version == runtime.APIVersionInternal {
		return out, err // the result of a patch keeps what the patch has set
	}
	if typed, ok := out.(metav1.ObjectMetaAccessor); !ok || typed.GetObjectMeta().GetManagedFields() == nil {
		return out, nil
	}
	shallow := reflect.New(reflect.TypeOf(out).Elem()) // copy, because out may alias in
	shallow.Elem().Set(reflect.ValueOf(out).Elem())
	shallow.Interface().(metav1.Object).SetManagedFields(nil)
	return shallow.Interface().(runtime.Object), nil
}
