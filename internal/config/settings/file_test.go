package settings

import (
	"errors"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	header = "apiVersion: proa.dev/v1alpha1\nkind: Cluster\n"
	sample = header + `max-pods: 50
ephemeral: true
data-dir: state
node-labels:
  release: 1.10
  gpu: no
controllers: ["*", -job-controller]
manifest-url-header:
- "Authorization: s3cret, too"
registries:
  example.test: {caFile: ca.pem, password: 0123}
`
)

func load(text string) (Values, error) {
	f, err := Read("/project/proa.yaml", strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	return f.Values(nil)
}

func TestFileMeansTheSameHoweverItIsSaved(t *testing.T) {
	want := Values{
		"max-pods": {"50"}, "ephemeral": {"true"}, "data-dir": {"/project/state"}, "node-labels": {"release=1.10", "gpu=no"},
		"controllers": {"*", "-job-controller"}, "manifest-url-header": {"Authorization: s3cret, too"},
		"registries": {"{example.test: {caFile: /project/ca.pem, password: 0123}}"},
	}
	for name, text := range map[string]string{
		"plain":           sample,
		"BOM":             "\xef\xbb\xbf" + sample,
		"UTF-16":          "\xff\xfe" + strings.Join(strings.Split(sample, ""), "\x00") + "\x00",
		"CRLF":            strings.ReplaceAll(sample, "\n", "\r\n"),
		"empty documents": "---\n# none\n---\n" + sample + "---\n---\n",
		"stray tabs":      strings.ReplaceAll(strings.Replace(sample, ": 50", ":\t50", 1), "\n", "\t\n\t\n\t# comment\n"),
		"other spellings": strings.NewReplacer("true", "Yes", "50", `"50"`, `["*", -job-controller]`, `"*, -job-controller"`).Replace(sample),
	} {
		got, err := load(text)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", name, err, diff)
		}
	}
}

func TestErrorsNameTheLineAndNoSecret(t *testing.T) {
	for text, want := range map[string]string{
		"":                                          "line 1: the file needs",
		"apiVersion: kind.x-k8s.io/v1alpha4":        "line 1: apiVersion must be",
		"- a":                                       "line 1: expected",
		header + "maxPods: 1":                       `line 3: unknown key "maxPods": did you mean "max-pods"`,
		header + "max-pods: many":                   `line 3: max-pods: "many" is not a valid integer`,
		header + "max-pods: [1]":                    "line 3: max-pods: must be a single value",
		header + "ephemeral: maybe":                 "line 3: ephemeral: must be true or false",
		header + "data-dir: ~/x":                    "line 3: data-dir: ~ is not expanded",
		header + "max-pods: 1\nmax-pods: 2":         `line 4: "max-pods" is already set in line 3`,
		header + "node-labels:\n\ta: b":             "line 4: YAML is indented with spaces",
		header + "---\n" + header:                   "line 4: found a second document",
		header + "a: &a [1]\nb: [*a, *a]":           "line 4: YAML aliases",
		header + "# caf\xe9":                        "line 3: not valid text",
		header + "manifest-url-header: *s3cret":     "line 3: a value that starts with *",
		header + "manifest-url-header: [a: s3cret]": "line 3: manifest-url-header: must be a list of strings",
		header + "registries: [s3cret]":             "line 3: registries: must be a map",
		header + strings.Repeat("#", maxFileBytes):  "the file is larger than",
	} {
		if _, err := load(text); err == nil || !strings.HasPrefix(err.Error(), "/project/proa.yaml: "+want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%.90q: got %v, want %s", text, err, want)
		}
	}
}

func TestMutatedFilesAreReadOrRejectedWithALine(t *testing.T) {
	random, withLine := rand.New(rand.NewPCG(1, 2)), regexp.MustCompile(`^/project/proa.yaml: line \d+: `)
	const alphabet = "\n\t :-[]{},#&*!|>'\"%?~\x00\xff"
	for range 3000 {
		text := []byte(sample)
		for range 1 + random.IntN(3) {
			text[random.IntN(len(text))] = alphabet[random.IntN(len(alphabet))]
		}
		if _, err := load(string(text)); err != nil && !withLine.MatchString(err.Error()) {
			t.Fatalf("%q: %v", text, err)
		}
	}
}

func TestPrintedSettingsCanBeReadAgainWithoutTheSecrets(t *testing.T) {
	values, loadErr := load(sample)
	var out strings.Builder
	if err := errors.Join(loadErr, values.Masked().WriteFile(&out)); err != nil || strings.Contains(out.String()+values.String(), "s3cret") {
		t.Fatalf("%v\n%s", err, &out)
	}
	delete(values, "manifest-url-header")
	delete(values, "registries")
	if again, err := load(out.String()); err != nil || !cmp.Equal(values, again) {
		t.Errorf("got %v, %v from\n%s", again, err, &out)
	}
}
