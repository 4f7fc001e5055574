package apiserver

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// patchConvertor is the convertor of strategic merge patches and of the field manager. It leaves the managed fields out
// of the stored object that they work on. A patch would decode and encode them, though they are the larger part of a running
// pod, and the field manager takes the stored ones anyway, unless a request has its own.
type patchConvertor struct{ runtime.ObjectConvertor }

func (c patchConvertor) ConvertToVersion(in runtime.Object, target runtime.GroupVersioner) (runtime.Object, error) {
	out, err := c.ObjectConvertor.ConvertToVersion(in, target)
	if gv, ok := target.(schema.GroupVersion); err != nil || !ok || gv.Version == runtime.APIVersionInternal {
		return out, err // the result of a patch keeps what the patch has set
	}
	if typed, ok := out.(metav1.ObjectMetaAccessor); !ok || typed.GetObjectMeta().GetManagedFields() == nil {
		return out, nil
	}
	shallow := reflect.New(reflect.TypeOf(out).Elem()) // out may be in itself
	shallow.Elem().Set(reflect.ValueOf(out).Elem())
	shallow.Interface().(metav1.Object).SetManagedFields(nil)
	return shallow.Interface().(runtime.Object), nil
}
