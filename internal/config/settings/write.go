package settings

import (
	"errors"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// WriteFile writes the settings in proa.yaml format, including any secrets. Those that Masked has hidden are comments.
func (v Values) WriteFile(w io.Writer) error {
	root := &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{scalar("apiVersion"), scalar(apiVersion), scalar("kind"), scalar(kind)}}
	var comments strings.Builder
	for _, name := range v.Names() {
		s, _ := Lookup(name)
		if len(v[name]) == 1 && v[name][0] == hidden {
			comments.WriteString("# " + name + ": " + hidden + "\n")
			continue
		}
		n, err := s.value.node(v[name])
		if err != nil {
			return err
		}
		root.Content = append(root.Content, scalar(name), n)
	}
	encoder := yaml.NewEncoder(w)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(root), encoder.Close()); err != nil {
		return err
	}
	_, err := io.WriteString(w, comments.String())
	return err
}

// node returns the YAML that textsOf converts to elements.
func (v value) node(elements []string) (*yaml.Node, error) {
	switch {
	case len(elements) != 1 || v.isList() && strings.ContainsAny(elements[0], ", "):
		n := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for _, element := range elements {
			n.Content = append(n.Content, scalar(element))
		}
		return n, nil
	case v.shape == documentShape:
		n, err := onlyDocument([]byte(elements[0]))
		if err == nil {
			restyle(n, 2)
			unquoteKeys(n)
		}
		return n, err
	}
	return scalar(elements[0]), nil
}

// unquoteKeys makes a document that was JSON look like the rest of the file.
func unquoteKeys(n *yaml.Node) {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			child.Style = 0
		}
		unquoteKeys(child)
	}
}

func scalar(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: text}
	if isNull(n) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}
