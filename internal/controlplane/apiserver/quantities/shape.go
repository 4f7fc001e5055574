// Package quantities rejects request bodies with huge resource quantities, such as "1e999999999", which take hours to
// parse (see kube/quantity). Decoding parses quantities, so the raw body is scanned before it is decoded. Only fields
// whose Go type is a quantity are checked; the same text in a label is harmless.
//
// JSON, YAML and protobuf are covered. The server does not accept CBOR.
package quantities

import (
	"maps"
	"reflect"
	"strconv"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/proa-project/proa/internal/kube/quantity"
)

// shape records where a Go type contains quantities. A type without quantities has a nil shape. A slice has the shape of its
// element type.
type shape struct {
	isQuantity bool
	values     *shape            // shape of a map's values
	byName     map[string]*shape // struct fields by JSON name
	byNumber   map[int]*shape    // struct fields by protobuf field number
}

var shapes sync.Map // cache from reflect.Type to *shape

func shapeOf(t reflect.Type) *shape {
	if s, ok := shapes.Load(t); ok {
		return s.(*shape)
	}
	s := newShape(t, map[reflect.Type]*shape{})
	shapes.Store(t, s)
	return s
}

// newShape records where type t contains quantities. The map argument caches the structs visited so far. Cycles are cut off,
// which is safe because no recursive API type contains a quantity.
func newShape(t reflect.Type, known map[reflect.Type]*shape) *shape {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[resource.Quantity]():
		return &shape{isQuantity: true}
	case kind == reflect.Pointer, kind == reflect.Slice:
		return newShape(t.Elem(), known)
	case kind == reflect.Map:
		if values := newShape(t.Elem(), known); values != nil {
			return &shape{values: values}
		}
	case kind == reflect.Struct:
		if _, visited := known[t]; !visited {
			known[t] = nil
			known[t] = newStructShape(t, known)
		}
		return known[t]
	}
	return nil
}

func newStructShape(t reflect.Type, known map[reflect.Type]*shape) *shape {
	s := &shape{byName: map[string]*shape{}, byNumber: map[int]*shape{}}
	for f := range t.Fields() {
		field := newShape(f.Type, known)
		if field == nil {
			continue
		}
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			s.byName[name] = field
		} else {
			maps.Copy(s.byName, field.byName) // inlined struct
		}
		if tag := strings.Split(f.Tag.Get("protobuf"), ","); len(tag) > 1 {
			number, _ := strconv.Atoi(tag[1])
			s.byNumber[number] = field
		}
	}
	if len(s.byName) == 0 {
		return nil
	}
	return s
}

// checkKey checks the quantity embedded in a map key such as "hugepages-2Mi".
func checkKey(key string) error {
	if _, size, ok := strings.Cut(key, corev1.ResourceHugePagesPrefix); ok {
		return quantity.Check(size)
	}
	return nil
}
