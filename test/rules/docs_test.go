package rules

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan  = regexp.MustCompile("`[^`\n]*`")
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.+)$`)
	// punctuation is what GitHub drops from a heading to make its anchor.
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
	// pagePath matches a path in the manual, but inside a URL only if that is proa's repository.
	pagePath = regexp.MustCompile(`(?:^|[^\w/.-]|\.\./|(?:/proa|\$home)/blob/main/)(docs/[\w/-]+(?:\.\w+)*(?:#[\w-]+)?)`)
)

func TestLinksAndPathsToTheDocsResolve(t *testing.T) {
	for _, problem := range brokenLinks(t, os.DirFS("../..")) {
		t.Error(problem)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	const dir = "docs" + "/" // split, so that the test above does not follow these paths
	repo := fstest.MapFS{
		"README.md":           {Data: []byte("[a](" + dir + "a.md#use-proa-why) [b](https://example.com/" + dir + "b) `[c](c)` [d](gone.md)")},
		dir + "a.md":          {Data: []byte("# Use `proa why`\n```\n# comment\n```\n[a](#comment) [b](../README.md) [c](adr)")},
		dir + "adr/0001-x.md": {},
		"main.go":             {Data: []byte("// See " + dir + "adr/0001, " + dir + "a.md and " + dir + "moved.md.")},
	}
	want := []string{"README.md: gone.md does not exist", dir + "a.md: " + dir + "a.md has no heading #comment", "main.go: " + dir + "moved.md does not exist"}
	if got := brokenLinks(t, repo); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheIndexListsEveryPage(t *testing.T) {
	docs := os.DirFS("../../docs")
	index, err := fs.ReadFile(docs, "README.md")
	if err != nil {
		t.Fatal(err)
	}
	err = fs.WalkDir(docs, ".", func(page string, _ fs.DirEntry, err error) error {
		isPage := path.Ext(page) == ".md" && page != "README.md" && path.Dir(page) != "adr"
		if isPage && !strings.Contains(string(index), "("+page+")") {
			t.Errorf("docs/README.md does not link to %s", page)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// brokenLinks checks the relative links in all Markdown files, and the paths to the manual in all source files.
func brokenLinks(t *testing.T, repo fs.FS) (problems []string) {
	t.Helper()
	err := fs.WalkDir(repo, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", ".cache", "bin", "dist", "testdata"}, entry.Name()):
			return fs.SkipDir
		case !isSource(entry):
			return nil
		}
		text, err := fs.ReadFile(repo, name)
		for _, target := range targets(name, string(text)) {
			if err := resolve(repo, target); err != nil {
				problems = append(problems, fmt.Sprintf("%s: %v", name, err))
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return problems
}

func isSource(entry fs.DirEntry) bool {
	name := entry.Name()
	extensions := []string{".md", ".go", ".c", ".sh", ".js", ".html", ".yaml", ".yml", ".txt", ".service"}
	return entry.Type().IsRegular() && !strings.HasPrefix(name, "zz_generated") &&
		(name == "Makefile" || slices.Contains(extensions, path.Ext(name)))
}

// targets returns what a file refers to, as paths from the root of the repository with optional anchors.
func targets(name, text string) (found []string) {
	for _, m := range pagePath.FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	if path.Ext(name) == ".md" {
		prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
		for _, m := range link.FindAllStringSubmatch(prose, -1) {
			switch target := m[1]; {
			case strings.HasPrefix(target, "#"):
				found = append(found, name+target)
			case !strings.Contains(target, ":"):
				found = append(found, path.Join(path.Dir(name), target))
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

func resolve(repo fs.FS, target string) error {
	file, anchor, _ := strings.Cut(target, "#")
	if records, _ := fs.Glob(repo, file+"-*.md"); len(records) == 1 && path.Base(path.Dir(file)) == "adr" {
		file = records[0] // comments name a decision record by its number
	}
	if _, err := fs.Stat(repo, file); err != nil {
		return fmt.Errorf("%s does not exist", file)
	}
	if anchor == "" {
		return nil
	}
	text, err := fs.ReadFile(repo, file)
	if err != nil {
		return err
	}
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(string(text), ""), -1) {
		if anchor == strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") {
			return nil
		}
	}
	return fmt.Errorf("%s has no heading #%s", file, anchor)
}

func TestAdvisoriesNameTestsThatExist(t *testing.T) {
	page, err := os.ReadFile("../advisories.txt")
	if err != nil {
		t.Fatal(err)
	}
	tests, err := exec.Command("grep", "-rh", "--include=*_test.go", "^func Test", "../../internal").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range regexp.MustCompile(`Test[A-Z]\w+`).FindAllString(string(page), -1) {
		if !strings.Contains(string(tests), "func "+name+"(") {
			t.Errorf("%s does not exist", name)
		}
	}
}
