package settings

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// shape is the form of a value in flags and in proa.yaml.
type shape uint8

const (
	scalarShape   shape = iota
	joinedShape         // one element with commas, which proa.yaml can give as a list
	listShape           // any number of elements; the flag can be repeated
	pairsShape          // a list of key=value, which proa.yaml can give as a map
	documentShape       // any YAML, as one element in flow style
)

// syntax describes the text of a type.
type syntax struct {
	name     string // placeholder in the help
	shape    shape
	schema   string                    // JSON Schema of an element; "" means a string
	isSwitch bool                      // the flag without a value means "true"
	isPath   func(element string) bool // nil if no element is a path on the host
	pathKeys []string                  // the keys, at any depth of a document, whose values are paths on the host
	// mapParts replaces the paths on the host in an element that has a syntax of its own.
	mapParts func(element string, replace func(string) (string, error)) (string, error)
}

// typeOf converts between text and T.
type typeOf[T any] struct {
	syntax
	parse  func(text string) (T, error)
	format func(T) string // nil means fmt.Sprint
}

func (t typeOf[T]) text(v T) string {
	if t.format != nil {
		return t.format(v)
	}
	return fmt.Sprint(v)
}

// checked returns the type with further validation.
func (t typeOf[T]) checked(check func(T) error) typeOf[T] {
	parse := t.parse
	t.parse = func(text string) (T, error) {
		v, err := parse(text)
		if err == nil {
			err = check(v)
		}
		return v, err
	}
	return t
}

// value binds a type to a field of Settings.
type value struct {
	syntax
	set func(elements []string) error
	get func() (elements []string, isZero bool)
}

func (v value) isList() bool { return v.shape == listShape || v.shape == pairsShape }

// one binds a field with a single value.
func one[T any](field *T, t typeOf[T]) value {
	return value{
		syntax: t.syntax,
		set: func(elements []string) (err error) {
			if *field = *new(T); len(elements) > 0 {
				*field, err = t.parse(strings.Join(elements, ","))
			}
			return err
		},
		get: func() ([]string, bool) { return []string{t.text(*field)}, reflect.ValueOf(field).Elem().IsZero() },
	}
}

// list binds a field with any number of values.
func list[T any](field *[]T, t typeOf[T]) value {
	t.name, t.shape = "strings", listShape
	return value{
		syntax: t.syntax,
		set: func(elements []string) error {
			*field = nil
			for _, element := range elements {
				if element == "" { // as after a trailing comma
					continue
				}
				v, err := t.parse(element)
				if err != nil {
					return err
				}
				*field = append(*field, v)
			}
			return nil
		},
		get: func() (elements []string, isZero bool) {
			for _, v := range *field {
				elements = append(elements, t.text(v))
			}
			return elements, len(elements) == 0
		},
	}
}

// pairs binds a list of key=value.
func pairs[T any](field *[]T, t typeOf[T]) value {
	v := list(field, t)
	v.shape = pairsShape
	return v
}

// separated binds a list whose values contain no commas, so that an element may also hold several of them.
func separated(field *[]string, t typeOf[string]) value {
	v := list(field, t)
	set := v.set
	v.set = func(elements []string) error { return set(strings.Split(strings.Join(elements, ","), ",")) }
	return v
}

// distinct binds a list that ignores repeated elements.
func distinct(field *[]string, t typeOf[string]) value {
	v := list(field, t)
	set := v.set
	v.set = func(elements []string) error {
		err := set(elements)
		*field = slices.Compact(slices.Sorted(slices.Values(*field)))
		return err
	}
	return v
}
