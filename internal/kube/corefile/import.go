package corefile

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// These bound the work for imports, whose text together is also limited to maxSize.
const (
	maxImportDepth = 8
	maxImports     = 256
)

// importer replaces each `import` with the tokens of a snippet or of files, and removes the snippets' definitions.
type importer struct {
	files    map[string]string
	names    []string // of the files, sorted
	snippets map[string][]token

	out            []token
	braces         int // open in out
	imports, bytes int
	sawCustom      bool // an import has looked into customDir
}

// expandImports returns an importer whose output is the tokens of the Corefile.
// The keys of files are paths below /etc/coredns.
func expandImports(files map[string]string) (*importer, error) {
	x := &importer{files: files, names: slices.Sorted(maps.Keys(files)), snippets: map[string][]token{}}
	return x, x.expand(tokenize(Key, files[Key]), 0)
}

// RefersToCustom reports whether the Corefile in the data of ConfigMap, with its imports, names files of
// CustomConfigMap. If it does not, it means the same without that ConfigMap.
func RefersToCustom(data map[string]string) bool {
	x, _ := expandImports(data) // importing a custom file fails here, after it has set sawCustom
	return x.sawCustom || slices.ContainsFunc(x.out, func(t token) bool { return strings.HasPrefix(unquote(t.text), filesDir+customDir) })
}

func (x *importer) expand(tokens []token, depth int) (err error) {
	for len(tokens) > 0 {
		first := tokens[0]
		startsLine := len(x.out) == 0 || x.out[len(x.out)-1].endsLine()
		switch {
		case startsLine && first.text == "import":
			end := slices.IndexFunc(tokens, token.endsLine)
			err, tokens = x.include(tokens[1:end], depth+1), tokens[end:]
		case startsLine && x.braces == 0 && strings.HasPrefix(first.text, "(") && strings.HasSuffix(first.text, ")"):
			tokens, err = x.define(strings.Trim(first.text, "()"), tokens[1:])
		default:
			x.braces += first.nesting()
			x.out, tokens = append(x.out, first), tokens[1:]
		}
		if err != nil {
			return (&directive{at: first.at, name: first.text}).locate(err)
		}
	}
	return nil
}

// define records the snippet with whose braces the tokens begin, and returns the rest.
func (x *importer) define(name string, tokens []token) (rest []token, err error) {
	if x.snippets[name] != nil {
		return nil, errors.New("the snippet is already defined")
	}
	start := slices.IndexFunc(tokens, func(t token) bool { return t.text != "\n" })
	if start < 0 || tokens[start].text != "{" {
		return nil, errors.New("not a snippet with braces")
	}

	open := 0
	for i := start; i < len(tokens); i++ {
		if open += tokens[i].nesting(); open == 0 {
			x.snippets[name] = append(slices.Clone(tokens[start+1:i]), token{"\n", tokens[i].at})
			return tokens[i+1:], nil
		}
	}
	return nil, errors.New("the closing brace is missing")
}

// include expands what the argument of an import names.
func (x *importer) include(args []token, depth int) error {
	switch x.imports++; {
	case len(args) != 1:
		return errArguments
	case depth > maxImportDepth:
		return fmt.Errorf("imports are nested more than %d deep", maxImportDepth)
	case x.imports > maxImports:
		return fmt.Errorf("there are more than %d imports", maxImports)
	}

	name := unquote(args[0].text)
	if snippet := x.snippets[name]; snippet != nil {
		size := 0
		for _, t := range snippet {
			size += len(t.text)
		}
		if err := x.charge(size); err != nil {
			return err
		}
		return x.expand(snippet, depth)
	}

	files, err := x.match(name, args[0].at.file)
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := x.charge(len(x.files[file]) + 1); err != nil {
			return err
		}
		if err := x.expand(tokenize(file, x.files[file]), depth); err != nil {
			return err
		}
	}
	return nil
}

func (x *importer) charge(bytes int) error {
	if x.bytes += bytes; x.bytes > maxSize {
		return errors.New("the imports together are larger than 1 MiB")
	}
	return nil
}

// match returns the files that a path or a glob names. A relative one starts at the directory of the importing file. As in
// CoreDNS, a glob may match nothing.
func (x *importer) match(pattern, from string) (files []string, err error) {
	full := path.Clean(pattern)
	if !path.IsAbs(pattern) {
		full = path.Join(filesDir, path.Dir(from), pattern)
	}
	glob, inside := strings.CutPrefix(full, filesDir)
	switch {
	case !inside || strings.Contains(pattern, "{"):
		return nil, fmt.Errorf("%.64q is not supported; want a snippet, %sKEY or %sKEY", pattern, filesDir, filesDir+customDir)
	case len(glob) > maxPath:
		return nil, fmt.Errorf("%.64q is too long", pattern)
	case strings.Count(glob, "*") > 1 || strings.Count(glob, "?") > 1 || strings.ContainsAny(glob, `[]\`):
		return nil, fmt.Errorf("%.64q: a glob may have only one * and one ?", pattern)
	}

	if inCustom, _ := path.Match(path.Dir(glob), path.Dir(customDir)); inCustom {
		x.sawCustom = true
	}
	for _, name := range x.names {
		if matches, _ := path.Match(glob, name); matches { // the pattern is valid
			files = append(files, name)
		}
	}
	if files == nil && !strings.ContainsAny(glob, "*?") {
		return nil, fmt.Errorf("%.64q is neither a snippet nor a key of the ConfigMap %s or %s", pattern, ConfigMap, CustomConfigMap)
	}
	return files, nil
}

// maxPath is the longest path of a ConfigMap's key.
const maxPath = len(customDir) + 253
