package corefile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// directive is a line of words, with the lines in its braces.
type directive struct {
	at   position
	name string
	args []string
	body []*directive
	// unused names what has no effect in the line, if anything.
	unused string
}

var (
	tokenPattern = regexp.MustCompile(`\n|#.*|"(?:[^"\\]|\\.)*"|[^\s#]+`)

	errUnsupported = errors.New("not supported")
	errArguments   = errors.New("wrong number of arguments")
)

// position is a line of a file below /etc/coredns.
type position struct {
	file string
	line int
}

func (p position) String() string {
	if p.file == Key {
		return fmt.Sprint("line ", p.line)
	}
	return fmt.Sprint(p.file, ", line ", p.line)
}

// token is a word, a brace or a newline.
type token struct {
	text string
	at   position
}

// nesting returns by how much the token changes the number of open braces.
func (t token) nesting() int {
	switch t.text {
	case "{":
		return 1
	case "}":
		return -1
	}
	return 0
}

func (t token) endsLine() bool { return t.text == "\n" || t.nesting() != 0 }

// tokenize returns the tokens of a file without its comments. The last one is a newline.
func tokenize(file, text string) (tokens []token) {
	at := position{file, 1}
	for _, word := range tokenPattern.FindAllString(strings.TrimPrefix(text, "\ufeff"), -1) {
		if word[0] != '#' {
			tokens = append(tokens, token{word, at})
		}
		at.line += strings.Count(word, "\n")
	}
	return append(tokens, token{"\n", at})
}

// maxDepth allows for braces around a server block's plugins, and around a plugin's options.
const maxDepth = 2

// parseSyntax returns a directive whose body has the server blocks. CoreDNS's own parser is unsuitable, because it
// would let a ConfigMap read this process's environment and the host's files.
func parseSyntax(tokens []token) (*directive, error) {
	open := []*directive{{}}
	var current *directive // the directive that the next word continues
	for _, next := range tokens {
		token, parent := next.text, open[len(open)-1]
		switch {
		case token == "\n":
			if len(open) > 1 { // a server block's zones and brace may be on several lines
				current = nil
			}
		case token == "{" && current != nil && len(open) <= maxDepth:
			open, current = append(open, current), nil
		case token == "}" && len(open) > 1:
			open, current = open[:len(open)-1], nil
		case token == "{", token == "}", token[0] == '"' && !strings.HasSuffix(token[1:], `"`):
			return nil, fmt.Errorf("%s: unexpected %.64q", next.at, token)
		case strings.Contains(token, "{$"), strings.Contains(token, "{%"):
			return nil, fmt.Errorf("%s: %.64q: environment variables are not supported", next.at, token)
		case current == nil:
			current = &directive{at: next.at, name: unquote(token)}
			parent.body = append(parent.body, current)
		default:
			current.args = append(current.args, unquote(token))
		}
	}
	switch {
	case len(open) > 1:
		return nil, open[len(open)-1].locate(errors.New("the closing brace is missing"))
	case current != nil:
		return nil, current.locate(errors.New("not a server block with braces"))
	}
	return open[0], nil
}

// unquote returns a token without its quotation marks, if it has both.
func unquote(token string) string {
	if token[0] != '"' || !strings.HasSuffix(token[1:], `"`) {
		return token
	}
	return strings.ReplaceAll(token[1:len(token)-1], `\"`, `"`)
}

// locatedError is an error that already names its line.
type locatedError struct{ error }

func (d *directive) locate(err error) error {
	if err == nil || errors.As(err, new(locatedError)) {
		return err
	}
	return locatedError{fmt.Errorf("%s: %.64q: %w", d.at, d.name, err)}
}

// each calls parse for each line of the body, and adds the line's number and name to an error.
func (d *directive) each(parse func(*directive) error) error {
	for _, child := range d.body {
		if err := parse(child); err != nil {
			return child.locate(err)
		}
	}
	return nil
}

// allUnused lists what has no effect in the directive and its body.
func (d *directive) allUnused() (all []string) {
	if d.unused != "" {
		all = []string{fmt.Sprintf("%s (%s)", d.unused, d.at)}
	}
	for _, child := range d.body {
		all = append(all, child.allUnused()...)
	}
	return all
}

func (d *directive) wantArgs(least, most int) error {
	if len(d.args) < least || len(d.args) > most {
		return errArguments
	}
	return nil
}

func (d *directive) wantDurations() error {
	for _, arg := range d.args {
		if _, err := duration(arg); err != nil {
			return err
		}
	}
	return nil
}

// text returns the arguments as one string, which is invalid as a number or keyword unless there is exactly one.
func (d *directive) text() string { return strings.Join(d.args, " ") }

func oneOf(word string, allowed ...string) error {
	if !slices.Contains(allowed, word) {
		return fmt.Errorf("%.64q is not supported; want %s", word, strings.Join(allowed, " or "))
	}
	return nil
}

func number(text string, least, most uint32) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || uint32(n) < least || uint32(n) > most {
		return 0, fmt.Errorf("%.64q is not a number from %d to %d", text, least, most)
	}
	return uint32(n), nil
}

func duration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("%.64q is not a duration", text)
	}
	return d, nil
}
