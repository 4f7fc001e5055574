package settings

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// document is a structured value, such as a list of objects. Its text is one line of YAML in flow style. T is encoded
// by its yaml tags or its MarshalYAML. The values of pathKeys are paths on the host.
func document[T any](name, schema string, decode func(*yaml.Node) (T, error), pathKeys ...string) typeOf[T] {
	return typeOf[T]{
		syntax: syntax{name: name, shape: documentShape, schema: schema, pathKeys: pathKeys},
		parse: func(text string) (v T, err error) {
			n, err := onlyDocument([]byte(text))
			if err == nil {
				err = mapKeys(n, pathKeys, file.parse)
			}
			if err != nil {
				return v, err
			}
			return decode(n)
		},
		format: func(v T) string {
			var n yaml.Node
			_ = n.Encode(v) // v was decoded from YAML
			return flowText(&n)
		},
	}
}

// flowText returns n as one line.
func flowText(n *yaml.Node) string {
	restyle(n, 0)
	text, _ := yaml.Marshal(n) // n came from the parser or the encoder
	return strings.TrimSpace(string(text))
}

// restyle removes comments, and uses block style for the given number of levels and flow style below them.
func restyle(n *yaml.Node, blockLevels int) {
	n.HeadComment, n.LineComment, n.FootComment, n.Anchor = "", "", "", ""
	switch {
	case n.Kind != yaml.ScalarNode && blockLevels > 0:
		n.Style = 0
	case n.Kind != yaml.ScalarNode:
		n.Style = yaml.FlowStyle
	case isNull(n):
		n.Value = "null"
	case strings.Contains(n.Value, "\n"):
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		restyle(child, blockLevels-1)
	}
}

// mapKeys replaces the non-empty scalar values of the given keys, at any depth.
func mapKeys(n *yaml.Node, keys []string, replace func(string) (string, error)) (err error) {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 && slices.Contains(keys, n.Content[i-1].Value) && child.Value != "" && !isNull(child) {
			child.Tag = "!!str"
			child.Value, err = replace(child.Value)
		} else {
			err = mapKeys(child, keys, replace)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rejectRepeatedKeys returns an error if a mapping at any depth has a key twice.
func rejectRepeatedKeys(n *yaml.Node) (err error) {
	if n.Kind == yaml.MappingNode {
		_, err = entriesOf(n)
	}
	for _, child := range n.Content {
		if err == nil {
			err = rejectRepeatedKeys(child)
		}
	}
	return err
}
