package settings

import (
	"errors"

	"go.yaml.in/yaml/v3"
)

// RegistriesKey is the setting whose value is written to registries.yaml.
const RegistriesKey = "registries"

// Registries is the value of that key in flow style. It is kept as text, because the image store defines its fields.
// The zero value keeps the cluster's registries.
type Registries string

// NoRegistries removes the cluster's registries.
const NoRegistries = "{}"

var registries = document("map", registriesSchema, decodeRegistries, "caFile", "certFile", "keyFile")

const registriesSchema = `{"type": "object"}`

func decodeRegistries(n *yaml.Node) (Registries, error) {
	if n.Kind != yaml.MappingNode {
		return "", errors.New("must be a map from hosts to their settings")
	}
	return Registries(flowText(n)), nil
}

// MarshalYAML implements yaml.Marshaler.
func (r Registries) MarshalYAML() (any, error) { return onlyDocument([]byte(r)) }

// File returns the content of registries.yaml, or nil if there are no registries.
func (r Registries) File() []byte {
	n, err := onlyDocument([]byte(r))
	if err != nil || len(n.Content) == 0 {
		return nil
	}
	restyle(n, 1)
	text, _ := yaml.Marshal(map[string]*yaml.Node{RegistriesKey: n}) // n came from the parser
	return text
}
