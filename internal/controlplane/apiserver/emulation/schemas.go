package emulation

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/config/kubeversion"
)

// editSchemas gives decoded OpenAPI schemas the names, fields, enums and marks of the API.
func (e *Emulator) editSchemas(schemas map[string]any) {
	for _, name := range e.unknown.names {
		schema, key := schemaOf(schemas, name)
		delete(child(schema, "properties"), key)
	}
	for _, f := range e.api.Missing(kubeversion.Required) {
		schema, key := schemaOf(schemas, f.Subject)
		removeFromList(schema, "required", key)
	}
	for _, f := range e.api.Missing(kubeversion.Optional) {
		if schema, key := schemaOf(schemas, f.Subject); schema != nil {
			required, _ := schema["required"].([]any)
			schema["required"] = append(required, key)
		}
	}
	for _, f := range e.api.Missing(kubeversion.Enum) {
		name, value, _ := strings.Cut(f.Subject, ",")
		schema, key := schemaOf(schemas, name)
		removeEnum(child(child(schema, "properties"), key), value)
	}
	if e.api.Lacks(kubeversion.Field, "resource.v1.CounterRequirement.valueFrom") { // the type came with that field
		schema, key := schemaOf(schemas, "resource.v1.DeviceCounterConsumption.counters")
		renameReferences(child(child(schema, "properties"), key), ".CounterRequirement", ".Counter")
	}
	for _, name := range e.GranularSchemas() {
		delete(child(schemas, name), "x-kubernetes-map-type")
	}
	for _, f := range e.api.Missing(kubeversion.Renamed) {
		from, to, _ := strings.Cut(f.Subject, ",")
		renameReferences(schemas, from, to)
		for _, name := range slices.Collect(maps.Keys(schemas)) {
			schemas[strings.Replace(name, from, to, 1)] = schemas[name] // EditDocument drops the unused name
		}
	}
}

// GranularSchemas returns the names of the atomic structs whose fields have their own managers in this API.
func (e *Emulator) GranularSchemas() (names []string) {
	for _, f := range e.api.Missing(kubeversion.Atomic) {
		names = append(names, "io.k8s.api."+f.Subject)
	}
	return names
}

// renameReferences replaces a part of the references in a part of a document.
func renameReferences(value any, from, to string) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			renameReferences(item, from, to)
		}
	case map[string]any:
		for _, item := range value {
			renameReferences(item, from, to)
		}
		if ref, ok := value["$ref"].(string); ok {
			value["$ref"] = strings.Replace(ref, from, to, 1)
		}
	}
}

// schemaOf returns the schema that has a field of the table, or nil, and the field's key.
func schemaOf(schemas map[string]any, field string) (schema map[string]any, key string) {
	dot := strings.LastIndex(field, ".")
	suffix := "." + strings.Replace(field[:dot], "EphemeralContainerCommon", "EphemeralContainer", 1) // it is inlined
	for name := range schemas {
		if strings.HasSuffix(name, suffix) {
			return child(schemas, name), field[dot+1:]
		}
	}
	return nil, ""
}

// removeEnum removes a value, or all if it is empty, from a property and from the list that ends its description.
func removeEnum(property map[string]any, value string) {
	listed := `(?s)\s*Possible enum values:.*`
	if value == "" {
		delete(property, "enum")
	} else {
		removeFromList(property, "enum", value)
		listed = `\n - ."` + regexp.QuoteMeta(value) + `".*`
	}
	if description, ok := property["description"].(string); ok {
		property["description"] = regexp.MustCompile(listed).ReplaceAllString(description, "")
	}
}

// removeFromList also removes a list that becomes empty, which OpenAPI forbids.
func removeFromList(object map[string]any, key, value string) {
	list, _ := object[key].([]any)
	if list = slices.DeleteFunc(list, func(item any) bool { return item == value }); len(list) > 0 {
		object[key] = list
	} else {
		delete(object, key)
	}
}
