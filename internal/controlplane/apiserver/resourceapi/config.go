package resourceapi

import (
	"encoding/json"

	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// checkConfig validates opaque driver parameters. The size limit is skipped for parameters that are already stored.
func checkConfig(path *field.Path, config resourcev1.DeviceConfiguration, stored bool) field.ErrorList {
	path = path.Child("opaque")
	if config.Opaque == nil {
		return field.ErrorList{field.Required(path, "")}
	}
	limit := resourcev1.OpaqueParametersMaxLength
	if stored {
		limit = unlimited
	}
	return append(checkDriver(path.Child("driver"), config.Opaque.Driver),
		checkJSONObject(path.Child("parameters"), config.Opaque.Parameters, limit)...)
}

func checkJSONObject(path *field.Path, value runtime.RawExtension, limit int) field.ErrorList {
	const omitted = "<value omitted>"
	switch raw := value.Raw; {
	case len(raw) == 0:
		return field.ErrorList{field.Required(path, "")}
	case limit >= 0 && len(raw) > limit:
		return field.ErrorList{field.TooLong(path, "", limit)}
	}
	var parsed any
	if err := json.Unmarshal(value.Raw, &parsed); err != nil {
		return field.ErrorList{field.Invalid(path, omitted, "error parsing data as JSON: "+err.Error())}
	}
	if parsed == nil {
		return field.ErrorList{field.Required(path, "")}
	}
	if _, object := parsed.(map[string]any); !object {
		return field.ErrorList{field.Invalid(path, omitted, "must be a valid JSON object")}
	}
	return nil
}
