package settings

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// Schema returns the JSON Schema of proa.yaml.
func Schema() ([]byte, error) {
	type object = map[string]any
	properties := object{"apiVersion": object{"const": apiVersion}, "kind": object{"const": kind}}
	for _, s := range All() {
		if s.IsKey() {
			forms := append(s.value.forms(), `{"type": "null"}`)
			properties[s.Name] = object{"description": s.description(), "anyOf": json.RawMessage("[" + strings.Join(forms, ",") + "]")}
		}
	}
	text, err := json.MarshalIndent(object{
		"$schema": "http://json-schema.org/draft-07/schema#", "title": "proa.yaml", "type": "object",
		"required": []string{"apiVersion", "kind"}, "additionalProperties": false, "properties": properties,
	}, "", "  ")
	return append(text, '\n'), err
}

// forms returns a schema for each way to write the value.
func (s syntax) forms() []string {
	element := cmp.Or(s.schema, `{"type": ["string", "number"]}`) // the parser reads a number as its text
	if s.shape == scalarShape || s.shape == documentShape {
		return []string{element}
	}
	forms := []string{fmt.Sprintf(`{"type": "array", "items": %s}`, element), `{"type": ["string", "number"]}`}
	if s.shape == pairsShape {
		forms = append(forms, `{"type": "object", "additionalProperties": {"type": ["string", "number", "boolean", "null"]}}`)
	}
	return forms
}

func (s Setting) description() string {
	if s.Default == "" {
		return s.Help
	}
	return s.Help + " (default: " + s.Default + ")"
}
