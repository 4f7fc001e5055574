// Package quantities rejects request bodies with quantities that are out of range (see kube/quantity). Decoding a quantity parses
// it, so this package reads the encoded body first. It follows the Go type, because the same text is harmless in a label.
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

// shape locates the quantities in a type. It is nil for a type without any. A list has the shape of its elements.
type shape struct {
	isQuantity bool
	values     *shape            // shape of a map's values
	byName     map[string]*shape // fields of a struct in JSON
	byNumber   map[int]*shape    // fields of a struct in protobuf
}

var shapes sync.Map // reflect.Type to *shape

func shapeOf(t reflect.Type) *shape {
	if s, ok := shapes.Load(t); ok {
		return s.(*shape)
	}
	s := newShape(t, map[reflect.Type]*shape{})
	shapes.Store(t, s)
	return s
}

// newShape builds a shape; known has those of the structs visited so far. No recursive type of the API contains a quantity.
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

// checkKey checks a key of a map with quantities: the name of a huge page resource contains the page size.
func checkKey(key string) error {
	if _, size, ok := strings.Cut(key, corev1.ResourceHugePagesPrefix); ok {
		return quantity.Check(size)
	}
	return nil
}
