package settings

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// PathValue is implemented by flag values that may be paths. Paths in proa.yaml are relative to that file's directory.
type PathValue interface {
	IsPath(element string) bool
}

// Fill sets the unset flags from the file. A key that matches no flag is an error. The check callback runs after each
// flag is set, so that its error can be reported with a line number.
func (f *File) Fill(flags *pflag.FlagSet, check func(name string) error) error {
	for _, e := range f.settings {
		flag := flags.Lookup(e.key.Value)
		if flag == nil {
			return f.wrap(errorAt(e.key.Line, "unknown key %.60q: %s", e.key.Value, Suggest(flags, e.key.Value)))
		}
		if flag.Changed || isNull(e.value) || e.value.Kind != yaml.ScalarNode && len(e.value.Content) == 0 {
			continue
		}
		elements, err := f.elements(flag, e.value)
		if err == nil {
			err = explain(flag, set(flag, elements))
		}
		if err == nil {
			err = check(flag.Name)
		}
		if err != nil {
			return f.wrap(errorAt(e.key.Line, "%s: %w", flag.Name, err))
		}
	}
	return nil
}

// booleans maps the YAML 1.1 boolean words, which Kubernetes manifests also accept, to flag values.
var booleans = map[string]string{"yes": "true", "on": "true", "no": "false", "off": "false"}

// elements converts a YAML value to the strings that the flag accepts.
func (f *File) elements(flag *pflag.Flag, n *yaml.Node) ([]string, error) {
	elements, err := textsOf(flag, n)
	paths, hasPaths := flag.Value.(PathValue)
	for i, element := range elements {
		if word := booleans[strings.ToLower(element)]; word != "" && flag.NoOptDefVal != "" {
			elements[i] = word
		}
		if flag.Name == "data-dir" || hasPaths && paths.IsPath(element) {
			if strings.HasPrefix(element, "~") {
				return nil, errors.New("~ is not expanded: use an absolute path, or one relative to this file")
			}
			elements[i] = f.resolve(element)
		}
	}
	return elements, err
}

func (f *File) resolve(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(f.dir, path)
}

// textsOf returns the values in a YAML node as literal strings. For example, the label values 1.10 and no are not
// converted to 1.1 and false.
func textsOf(flag *pflag.Flag, n *yaml.Node) (texts []string, err error) {
	_, isList := flag.Value.(pflag.SliceValue)
	flat := !slices.ContainsFunc(n.Content, func(item *yaml.Node) bool { return item.Kind != yaml.ScalarNode })
	switch {
	case n.Kind == yaml.ScalarNode && isList:
		for _, text := range strings.FieldsFunc(n.Value, func(r rune) bool { return r == ',' }) {
			texts = append(texts, strings.TrimSpace(text))
		}
	case n.Kind == yaml.ScalarNode:
		texts = []string{n.Value}
	case !isList && flag.Value.Type() != "ranges":
		err = errors.New("must be a single value")
	case flat && n.Kind == yaml.SequenceNode:
		for _, item := range n.Content {
			texts = append(texts, item.Value)
		}
	case flat && flag.Name == "node-labels":
		for pair := range slices.Chunk(n.Content, 2) {
			texts = append(texts, pair[0].Value+"="+pair[1].Value)
		}
	default:
		err = errors.New("must be a list of strings")
	}
	return texts, err
}

// explain replaces strconv errors, which mention Go function names, with user-friendly messages.
func explain(flag *pflag.Flag, err error) error {
	syntax, ok := errors.AsType[*strconv.NumError](err)
	switch {
	case !ok:
		return err
	case flag.NoOptDefVal == "true":
		return fmt.Errorf("must be true or false, not %.40q", syntax.Num)
	}
	return fmt.Errorf("%.40q is not a valid integer", syntax.Num)
}

// Suggest returns a hint for an unknown setting name, such as a similarly named flag.
func Suggest(flags *pflag.FlagSet, name string) string {
	fold := func(s string) string {
		return strings.TrimSuffix(strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(s)), "s")
	}
	advice := "settings are named after the flags in `proa up --help`"
	flags.VisitAll(func(f *pflag.Flag) {
		if fold(f.Name) == fold(name) {
			advice = fmt.Sprintf("did you mean %q?", f.Name)
		}
	})
	return advice
}

// WriteFile writes the settings in proa.yaml format. Secret settings appear as comments, without their values.
func (v Values) WriteFile(w io.Writer) error {
	scalar := func(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }
	root := &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{scalar("apiVersion"), scalar(apiVersion), scalar("kind"), scalar(kind)}}
	comments := ""
	for _, name := range v.Names() {
		value := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for _, element := range v[name] {
			value.Content = append(value.Content, scalar(element))
		}
		if len(value.Content) == 1 {
			value = value.Content[0]
		}
		if IsSecret(name) {
			comments += "# " + name + ": " + hidden + "\n"
		} else {
			root.Content = append(root.Content, scalar(name), value)
		}
	}
	text, err := yaml.Marshal(root)
	if err == nil {
		_, err = w.Write(append(text, comments...))
	}
	return err
}
