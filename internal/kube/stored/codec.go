// Package stored decodes API objects as etcd stores them, and rewrites them for a place where none of their processes runs
// yet: the copy of a template (ADR 14), or a restored namespace (ADR 46).
package stored

import (
	"bytes"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"
)

// Object is a built-in kind in its Go type, or an unstructured custom resource. It has its apiVersion and kind.
type Object interface {
	metav1.Object
	runtime.Object
}

var builtIn = protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)

// Decode decodes a value that is not encrypted. It neither converts the object, nor sets defaults.
func Decode(data []byte) (Object, error) {
	if bytes.HasPrefix(data, []byte("{")) {
		custom := new(unstructured.Unstructured)
		return custom, custom.UnmarshalJSON(data)
	}

	decoded, kind, err := builtIn.Decode(data, nil, nil)
	if err != nil {
		return nil, err
	}
	object, hasMetadata := decoded.(Object)
	if !hasMetadata {
		return nil, fmt.Errorf("a %s is not stored", kind.Kind)
	}
	object.GetObjectKind().SetGroupVersionKind(*kind)
	return object, nil
}

// Encode is the inverse of Decode.
func Encode(o runtime.Object) ([]byte, error) {
	if custom, ok := o.(*unstructured.Unstructured); ok {
		return custom.MarshalJSON()
	}
	return runtime.Encode(builtIn, o)
}

// KindOf returns the kind and version that an object is stored as.
func KindOf(o runtime.Object) schema.GroupVersionKind { return o.GetObjectKind().GroupVersionKind() }

// IsCustom reports whether an object is a custom resource.
func IsCustom(o runtime.Object) bool {
	_, is := o.(*unstructured.Unstructured)
	return is
}

// Title returns a name such as "Job.batch mail".
func Title(o Object) string { return KindOf(o).GroupKind().String() + " " + o.GetName() }
