package loop

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
)

// statusPatch returns a strategic merge patch from object.Status to status, with a UID
// precondition, or nil if the two are equal.
//
// The library's differ (strategicpatch.CreateTwoWayMergePatch) encodes both statuses and decodes
// them again for every change. This function encodes only the changed fields and follows the merge
// rules in the fields' tags.
func statusPatch(object *v1.Pod, status v1.PodStatus) ([]byte, error) {
	changes := map[string]any{}
	before, after := reflect.ValueOf(&object.Status).Elem(), reflect.ValueOf(&status).Elem()
	for i, f := range statusFields {
		was, now := before.Field(i), after.Field(i)
		if equality.Semantic.DeepEqual(was.Interface(), now.Interface()) {
			continue
		}
		if err := f.diff(changes, was, now); err != nil {
			return nil, fmt.Errorf("compare statuses: %w", err)
		}
	}
	if len(changes) == 0 {
		return nil, nil
	}
	body, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": object.UID}, "status": changes})
	if err != nil {
		return nil, fmt.Errorf("encode status: %w", err)
	}
	return body, nil
}

// statusField describes a field of v1.PodStatus.
type statusField struct {
	name     string
	key      int      // index of the merge key field in a list element; -1 if there is no merge key
	json     string   // JSON name of the merge key
	elements []string // JSON field names of the element type, if this is a list with a merge key
}

var statusFields = fieldsOf(reflect.TypeFor[v1.PodStatus]())

func fieldsOf(t reflect.Type) []statusField {
	var out []statusField
	for i := range t.NumField() {
		f := statusField{name: jsonName(t.Field(i)), key: -1}
		if mergeKey := t.Field(i).Tag.Get("patchMergeKey"); mergeKey != "" {
			element := t.Field(i).Type.Elem()
			for j := range element.NumField() {
				f.elements = append(f.elements, jsonName(element.Field(j)))
				if f.elements[j] == mergeKey {
					f.key, f.json = j, mergeKey
				}
			}
		}
		out = append(out, f)
	}
	return out
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// diff adds a changed field to the patch, given its old and new values.
func (f statusField) diff(changes map[string]any, was, now reflect.Value) error {
	switch {
	case now.IsZero() || now.Kind() == reflect.Slice && now.Len() == 0:
		changes[f.name] = nil
	case f.key >= 0:
		f.diffList(changes, was, now)
	case !was.IsZero() && (now.Kind() == reflect.Map || now.Kind() == reflect.Pointer && !isScalar(now)):
		whole, err := replaced(now.Interface())
		if err != nil {
			return err
		}
		changes[f.name] = whole
	default:
		changes[f.name] = now.Interface()
	}
	return nil
}

// isScalar reports whether v has a custom JSON encoding as a single value, like metav1.Time.
func isScalar(v reflect.Value) bool {
	_, ok := v.Interface().(json.Marshaler)
	return ok
}

// replaced returns v with a "$patch": "replace" directive, without which the API server would merge
// the old and new keys.
func replaced(v any) (map[string]any, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	var whole map[string]any
	if err := json.Unmarshal(data, &whole); err != nil {
		return nil, err
	}
	whole["$patch"] = "replace"
	return whole, nil
}

// diffList compares lists that are merged by key. The patch has the changed and the deleted
// elements and the new order.
func (f statusField) diffList(changes map[string]any, was, now reflect.Value) {
	var elements, order []any
	var kept []string
	for i := range now.Len() {
		element, key := now.Index(i), now.Index(i).Field(f.key).String()
		kept = append(kept, key)
		order = append(order, map[string]any{f.json: key})
		if old, ok := f.find(was, key); !ok {
			elements = append(elements, element.Interface())
		} else if changes := f.diffElement(old, element); changes != nil {
			elements = append(elements, changes)
		}
	}
	for i := range was.Len() {
		if key := was.Index(i).Field(f.key).String(); !slices.Contains(kept, key) {
			elements = append(elements, map[string]any{"$patch": "delete", f.json: key})
		}
	}
	if len(elements) > 0 {
		changes[f.name] = elements
	} else if f.name == "conditions" {
		// The conditions were only reordered, which needs no patch. Order does matter for other lists, such as podIPs,
		// where the first entry is the primary IP.
		return
	}
	changes["$setElementOrder/"+f.name] = order
}

// diffElement returns the changed fields of a list element, with null for removed ones; nil if
// nothing changed.
func (f statusField) diffElement(was, now reflect.Value) map[string]any {
	var changes map[string]any
	for i, name := range f.elements {
		if equality.Semantic.DeepEqual(was.Field(i).Interface(), now.Field(i).Interface()) {
			continue
		}
		if changes == nil {
			changes = map[string]any{f.json: now.Field(f.key).Interface()}
		}
		changes[name] = now.Field(i).Interface()
		if now.Field(i).IsZero() {
			changes[name] = nil
		}
	}
	return changes
}

func (f statusField) find(list reflect.Value, key string) (reflect.Value, bool) {
	for i := range list.Len() {
		if list.Index(i).Field(f.key).String() == key {
			return list.Index(i), true
		}
	}
	return reflect.Value{}, false
}
