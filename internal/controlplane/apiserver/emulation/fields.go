package emulation

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// fieldSet is a set of struct fields, named like core.v1.PodSpec.hostnameOverride, wherever their structs occur.
type fieldSet struct {
	names  []string
	routes sync.Map // from reflect.Type to []step
}

// step is a struct field that is in the set or, if next is not nil, leads to some that are.
type step struct {
	reflect.StructField
	key  string // in JSON; empty for an inlined struct
	next []step
}

// stepsOf returns the ways from a type to the fields of the set, or nil. The type must not contain itself.
func (s *fieldSet) stepsOf(t reflect.Type) (steps []step) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	if known, ok := s.routes.Load(t); ok {
		return known.([]step)
	}
	prefix := path.Base(path.Dir(t.PkgPath())) + "." + path.Base(t.PkgPath()) + "." + t.Name() + "."
	for f := range t.Fields() {
		if !f.IsExported() {
			continue
		}
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if slices.Contains(s.names, prefix+key) {
			steps = append(steps, step{f, key, nil})
		} else if next := s.stepsOf(f.Type); next != nil {
			steps = append(steps, step{f, key, next})
		}
	}
	s.routes.Store(t, steps)
	return steps
}

// usedBy reports whether an object, which may be nil, sets any of the fields.
func (s *fieldSet) usedBy(obj any) bool {
	return obj != nil && find(reflect.ValueOf(obj), s.stepsOf(reflect.TypeOf(obj)), nil)
}

// clear unsets the fields, and reports whether any was set.
func (s *fieldSet) clear(obj any) bool {
	return s.visit(obj, reflect.Value.SetZero)
}

// visit calls edit for each of the fields that is set, and reports whether there was one.
func (s *fieldSet) visit(obj any, edit func(field reflect.Value)) bool {
	return find(reflect.ValueOf(obj), s.stepsOf(reflect.TypeOf(obj)), edit)
}

// find reports whether the steps lead to a field that is set. It passes those to edit, and writes nothing if that is nil.
func find(v reflect.Value, steps []step, edit func(reflect.Value)) (found bool) {
	switch v.Kind() {
	case reflect.Pointer:
		return find(v.Elem(), steps, edit)
	case reflect.Slice:
		for i := range v.Len() {
			found = find(v.Index(i), steps, edit) || found
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			copied := reflect.New(value.Type()).Elem() // a map's values are not addressable
			copied.Set(value)
			if find(copied, steps, edit) {
				if found = true; edit != nil {
					v.SetMapIndex(key, copied)
				}
			}
		}
	case reflect.Struct:
		for _, s := range steps {
			if f := v.FieldByIndex(s.Index); s.next != nil {
				found = find(f, s.next, edit) || found
			} else if !f.IsZero() {
				if found = true; edit != nil {
					edit(f)
				}
			}
		}
	}
	return found
}

// visitJSON calls visit for each of the fields in a decoded object, or strategic merge patch, of type t. Paths start
// with a dot.
func visitJSON(value any, t reflect.Type, steps []step, at string, visit func(parent map[string]any, key, path string)) {
	object, _ := value.(map[string]any)
	switch t.Kind() {
	case reflect.Pointer:
		visitJSON(value, t.Elem(), steps, at, visit)
	case reflect.Slice:
		list, _ := value.([]any)
		for i, item := range list {
			visitJSON(item, t.Elem(), steps, fmt.Sprintf("%s[%d]", at, i), visit)
		}
	case reflect.Map:
		for key, item := range object {
			visitJSON(item, t.Elem(), steps, at+"."+key, visit)
		}
	case reflect.Struct:
		for _, s := range steps {
			switch item, has := object[s.key]; {
			case s.key == "":
				visitJSON(value, s.Type, s.next, at, visit)
			case has && s.next == nil:
				visit(object, s.key, at+"."+s.key)
			case has:
				visitJSON(item, s.Type, s.next, at+"."+s.key, visit)
			}
		}
	}
}
