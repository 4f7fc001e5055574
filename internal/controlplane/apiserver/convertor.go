package apiserver

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// patchConvertor is an ObjectConvertor that strips managedFields, for use by strategic merge patches and the field
// manager. This speeds up patches, because managedFields make up most of a running pod's size. Nothing is lost: the
// field manager falls back to the stored managedFields when the patched object has none.
type patchConvertor struct{ runtime.ObjectConvertor }

func (c patchConvertor) ConvertToVersion(in runtime.Object, target runtime.GroupVersioner) (runtime.Object, error) {
	out, err := c.ObjectConvertor.ConvertToVersion(in, target)
	if gv, ok := target.(schema.GroupVersion); err != nil || !ok || gv.Version == runtime.APIVersionInternal {
		// Leave managedFields intact when converting back to the internal version, because the patch itself may have
		// set them.
		return out, err
	}
	if typed, ok := out.(metav1.ObjectMetaAccessor); !ok || typed.GetObjectMeta().GetManagedFields() == nil {
		return out, nil
	}
	shallow := reflect.New(reflect.TypeOf(out).Elem()) // copy first: the result may be the same object as the input
	shallow.Elem().Set(reflect.ValueOf(out).Elem())
	shallow.Interface().(metav1.Object).SetManagedFields(nil)
	return shallow.Interface().(runtime.Object), nil
}
