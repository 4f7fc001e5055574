package layout

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the files that are generated from the table of entries")

func TestGeneratedFilesAreUpToDate(t *testing.T) {
	table := "| path | contents | written by | in backups | if it is lost |\n|---|---|---|---|---|\n"
	var patterns, inputs []string
	mixed := ""
	for _, e := range entries {
		author, saved := "proa", "left out"
		if e.Has(Generated) {
			author = "you or proa"
		} else if e.Has(Input) && e.Patterns != reusableName { // proa writes that marker
			author = "you"
		}
		if e.Has(Saved | Rebuilt) {
			saved = "saved"
		} else if e.Has(Derived) {
			saved = "derived"
		}
		table += fmt.Sprintf("| `%s` | %s | %s | %s | %s |\n", strings.ReplaceAll(e.Patterns, " ", "`, `"), e.Contents, author, saved, e.IfLost)
		for pattern := range strings.FieldsSeq(e.Patterns) {
			name := strings.TrimSuffix(pattern, "/")
			patterns = append(patterns, name)
			if e.Has(Input) {
				inputs = append(inputs, name)
			}
			if e.Has(Mixed) && OwnNames(name) != nil {
				mixed += fmt.Sprintf("own_%s='%s'\n", name, OwnNames(name))
			}
		}
	}
	script := fmt.Sprintf("magic='%s'\npurging='%s'\nentries='%s'\n", markerMagic, strings.TrimSpace(markerPurge), strings.Join(patterns, " "))
	script += fmt.Sprintf("inputs='%s'\n%s", strings.Join(inputs, " "), mixed)
	expectPart(t, "docs/reference/host.md", `(?m)^\| path \| contents \| written by .*\n(\|.*\n)*`, table)
	expectPart(t, "packaging/postremove.sh", `(?m)^magic=.*\n(\w+='.*\n)*`, script)
}

func expectPart(t *testing.T, file, pattern, want string) {
	path, part := "../../../"+file, regexp.MustCompile(pattern)
	text, err := os.ReadFile(path)
	if err == nil && *update {
		text = part.ReplaceAllLiteral(text, []byte(want))
		err = os.WriteFile(path, text, 0o644)
	}
	if err != nil || string(part.Find(text)) != want {
		t.Errorf("%s is out of date (%v): run go generate ./internal/config/layout", file, err)
	}
}

func TestEveryPathIsInTheTable(t *testing.T) {
	l := reflect.ValueOf(Layout{Data: "/data"})
	for i := range l.NumMethod() {
		path, ok := l.Method(i).Interface().(func() string)
		if !ok || !strings.HasPrefix(path(), "/data/") {
			continue
		}
		if _, known := Lookup(strings.Split(path(), "/")[2]); !known {
			t.Errorf("%s has no entry, so a purge would leave it", path())
		}
	}
}

func TestEveryFileOfTheNodeIsPurged(t *testing.T) {
	inNode := regexp.MustCompile(`filepath\.Join\([\w.]+(?:\.Node\(\)|, "node"), "([^"/]+)`)
	found := 0
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range inNode.FindAllSubmatch(source, -1) {
			found++
			if !OwnNames("node").Match(match[1]) {
				t.Errorf("%s writes node/%s, which is not in ownNames, so a purge would leave it", path, match[1])
			}
		}
		return err
	})
	if err != nil || found == 0 {
		t.Errorf("found %d paths: %v", found, err)
	}
}
