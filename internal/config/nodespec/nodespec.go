// Package nodespec defines the value of the setting "nodes": a count, or a list that describes each node. It compiles on
// every platform.
package nodespec

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/util/validation"
)

// Max limits the nodes on a host, including the server's.
const Max = 32

// Node describes one node.
type Node struct {
	Name    string            `json:"name,omitempty" yaml:"name,omitempty"`
	Labels  map[string]string `json:"labels,omitempty" yaml:"labels,omitempty"`
	Taints  []string          `json:"taints,omitempty" yaml:"taints,omitempty"` // key=value:effect
	Ports   []string          `json:"ports,omitempty" yaml:"ports,omitempty"`   // see ParsePort
	Mounts  []string          `json:"mounts,omitempty" yaml:"mounts,omitempty"` // see ParseMount
	MaxPods int               `json:"max-pods,omitempty" yaml:"max-pods,omitempty"`
	Kubelet map[string]any    `json:"kubelet,omitempty" yaml:"kubelet,omitempty"` // fields of a KubeletConfiguration
}

// Nodes is the wanted set of nodes on a host. The zero value keeps the existing ones.
type Nodes struct {
	Count int
	List  []Node // nil if only a count was given. The first is the server's node, and all others have names
}

var errCount = fmt.Errorf("must be a number from 1 to %d, or a list of that many nodes", Max)

// Parse parses a count, or a list in YAML or JSON.
func Parse(text string) (n Nodes, err error) {
	if n.Count, err = strconv.Atoi(text); err != nil {
		if n.List, err = parseList(text); err != nil {
			return Nodes{}, err
		}
		n.Count = len(n.List)
	}
	if n.Count < 1 || n.Count > Max {
		return Nodes{}, errCount
	}
	return n, checkUnique(n.List)
}

// String returns the text that Parse accepts.
func (n Nodes) String() string {
	if n.List == nil {
		return strconv.Itoa(n.Count)
	}
	text, _ := json.Marshal(n.List) // Validate has encoded the only field that can fail
	return string(text)
}

// Find returns one of the additional nodes by its name.
func (n Nodes) Find(name string) (Node, bool) {
	for i := 1; i < n.Count; i++ {
		node := Node{Name: fmt.Sprint("worker-", i)}
		if n.List != nil {
			node = n.List[i]
		}
		if node.Name == name {
			return node, true
		}
	}
	return Node{}, false
}

func parseList(text string) ([]Node, error) {
	var items []map[string]yaml.Node
	if err := yaml.Unmarshal([]byte(text), &items); err != nil || len(items) > Max {
		return nil, fmt.Errorf("%w, such as [{name: one}, {name: two}]", errCount)
	}
	list := make([]Node, len(items))
	for i, fields := range items {
		if err := list[i].decode(fields); err != nil {
			return nil, fmt.Errorf("node %d: %w", i+1, err)
		}
		if i > 0 && list[i].Name == "" {
			list[i].Name = fmt.Sprint("worker-", i)
		}
	}
	return list, nil
}

func (n *Node) decode(fields map[string]yaml.Node) error {
	const list = "a list of strings"
	targets := map[string]struct {
		value any
		shape string
	}{
		"name": {&n.Name, "a string"}, "labels": {&n.Labels, "a map of strings"}, "max-pods": {&n.MaxPods, "a number"},
		"taints": {&n.Taints, list}, "ports": {&n.Ports, list}, "mounts": {&n.Mounts, list}, "kubelet": {&n.Kubelet, "a map"},
	}
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		target, known := targets[key]
		if !known {
			return fmt.Errorf("unknown key %.60q: use %s", key, strings.Join(slices.Sorted(maps.Keys(targets)), ", "))
		}
		if value := fields[key]; value.Decode(target.value) != nil {
			return fmt.Errorf("%s must be %s", key, target.shape)
		}
	}
	return n.Validate()
}

// Validate checks the name, ports and mounts. The node agent's configuration loader checks the other fields.
func (n Node) Validate() (err error) {
	if n.Name != "" {
		err = CheckName(n.Name)
	}
	if _, failed := json.Marshal(n.Kubelet); failed != nil {
		return errors.New("kubelet must hold fields of a KubeletConfiguration")
	}
	_, portsErr := ParsePorts(n.Ports)
	_, mountsErr := ParseMounts(n.Mounts)
	return errors.Join(err, portsErr, mountsErr)
}

// CheckName returns an error unless the name is valid for a node, a host and a directory.
func CheckName(name string) error {
	if len(name) > validation.LabelValueMaxLength || len(validation.IsDNS1123Subdomain(name)) > 0 {
		return fmt.Errorf("%.80q is not a valid node name: use at most 63 lowercase letters, digits, and inner hyphens and dots", name)
	}
	return nil
}

func checkUnique(list []Node) error {
	var ports []string
	for i, n := range list {
		if slices.ContainsFunc(list[:i], func(other Node) bool { return other.Name == n.Name }) {
			return fmt.Errorf("two nodes are named %s", n.Name)
		}
		ports = append(ports, n.Ports...)
	}
	_, err := ParsePorts(ports)
	return err
}

// LabelPairs returns the labels as sorted key=value pairs.
func (n Node) LabelPairs() (pairs []string) {
	for _, key := range slices.Sorted(maps.Keys(n.Labels)) {
		pairs = append(pairs, key+"="+n.Labels[key])
	}
	return pairs
}

// KubeletText returns the kubelet settings as JSON, or "" if there are none.
func (n Node) KubeletText() string {
	if len(n.Kubelet) == 0 {
		return ""
	}
	text, _ := json.Marshal(n.Kubelet) // Validate has encoded it
	return string(text)
}
