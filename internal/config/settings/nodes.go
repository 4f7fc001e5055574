package settings

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/proa-project/proa/internal/config/nodespec"
)

// NodesKey is the name of the setting that counts or describes the nodes.
const NodesKey = "nodes"

var nodesSchema = fmt.Sprintf(`{"anyOf": [%s, {"type": "array", "maxItems": %d, "items": {"type": "object", "additionalProperties": false, "properties": {
	"name": {"type": "string"}, "labels": {"type": "object"}, "max-pods": {"type": "integer"}, "kubelet": {"type": "object"},
	"taints": %[3]s, "ports": %[3]s, "mounts": %[3]s}}}]}`, integer(1, MaxNodes).schema, MaxNodes, `{"type": "array", "items": {"type": "string"}}`)

var (
	nodes = typeOf[nodespec.Nodes]{
		syntax: syntax{name: "nodes", shape: documentShape, schema: nodesSchema, mapParts: mapNodes},
		parse: func(text string) (nodespec.Nodes, error) {
			text, err := mapNodes(text, filepath.Abs)
			if err != nil {
				return nodespec.Nodes{}, err
			}
			return nodespec.Parse(text)
		},
	}
	portMapping = text.checked(func(text string) error {
		_, err := nodespec.ParsePort(text)
		return err
	})
	mount = typeOf[string]{syntax: syntax{mapParts: mapMount}, parse: func(text string) (string, error) { return mapMount(text, filepath.Abs) }}
	// kubeletFields is a map, whose canonical text is JSON.
	kubeletFields = typeOf[string]{syntax: syntax{name: "map", shape: documentShape, schema: `{"type": "object"}`}, parse: func(text string) (string, error) {
		var n nodespec.Node
		if yaml.Unmarshal([]byte(text), &n.Kubelet) != nil {
			return "", errors.New("must be a map, such as {seccompDefault: false}")
		}
		return n.KubeletText(), n.Validate()
	}}
)

func mapMount(text string, replace func(string) (string, error)) (string, error) {
	m, err := nodespec.ParseMount(text)
	if err == nil {
		m.Host, err = replace(m.Host)
	}
	return m.String(), err
}

func mapNodes(text string, replace func(string) (string, error)) (string, error) {
	all, err := nodespec.Parse(text)
	for i := 0; err == nil && i < len(all.List); i++ {
		all.List[i].Mounts, err = mount.mapPaths(all.List[i].Mounts, replace)
	}
	return all.String(), err
}

// NodeOf returns the settings that an entry of the list of nodes stands for.
func NodeOf(n nodespec.Node) Node {
	return Node{Name: n.Name, Labels: n.LabelPairs(), Taints: n.Taints, Ports: n.Ports, Mounts: n.Mounts, MaxPods: n.MaxPods, Kubelet: n.KubeletText()}
}

// WithFirstNode moves the first entry of the list of nodes into the settings of the server's node, so that it is saved
// like them. It extends their lists, and does not replace their other values.
func (v Values) WithFirstNode() Values {
	s, _ := Resolve(Values{NodesKey: v[NodesKey]}) // the caller reports an invalid value when it resolves the result
	if s.Nodes.List == nil {
		return v
	}
	moved := Settings{Node: NodeOf(s.Nodes.List[0])}.Values().Only(Settings{}.Values().lacks)
	s.Nodes.List[0] = nodespec.Node{}
	merged := moved.With(v).With(Values{NodesKey: {s.Nodes.String()}})
	for name, elements := range moved {
		if setting, _ := Lookup(name); setting.value.isList() {
			merged[name] = slices.Concat(elements, v[name])
		}
	}
	return merged
}

func (v Values) lacks(name string) bool { return !v.Has(name) }
