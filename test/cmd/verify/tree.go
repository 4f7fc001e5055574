package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// sources selects all files but those that suites write as their output.
var sources = []string{"--", ".", ":!docs/internals/conformance.md", ":!test/cmd/comparecontrollers/testdata"}

// code identifies what is under test.
type code struct {
	// Tree is a hash of the files in the checkout. Committing or rewording does not change it.
	Tree string
	// Commit is HEAD, for readers. If there are uncommitted changes, "+" and the start of Tree follow.
	Commit string
}

func currentCode() (code, error) {
	head, headErr := git("rev-parse", "--short=8", "HEAD")
	changes, changesErr := git(append([]string{"--no-optional-locks", "status", "--porcelain", "--untracked-files"}, sources...)...)
	tree, treeErr := hashTree()
	if err := errors.Join(headErr, changesErr, treeErr); err != nil {
		return code{}, fmt.Errorf("identify the code: %w", err)
	}
	if changes != "" {
		head += "+" + tree[:8]
	}
	return code{Tree: tree, Commit: head}, nil
}

// hashTree hashes the name, content and executable bit of each file that git does not ignore.
func hashTree() (string, error) {
	list, err := git(append([]string{"ls-files", "-z", "--cached", "--others", "--exclude-standard"}, sources...)...)
	if err != nil {
		return "", err
	}
	names := strings.FieldsFunc(list, func(r rune) bool { return r == 0 })
	slices.Sort(names)

	tree := sha256.New()
	for _, name := range names {
		info, err := os.Stat(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted, but still in the index
		}
		if err != nil {
			return "", err
		}
		var content []byte
		if info.Mode().IsRegular() {
			if content, err = os.ReadFile(name); err != nil {
				return "", err
			}
		}
		fmt.Fprintf(tree, "%q %o %x\n", name, info.Mode()&0o100, sha256.Sum256(content))
	}
	return fmt.Sprintf("%x", tree.Sum(nil)), nil
}

func git(args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	return strings.TrimSuffix(string(out), "\n"), err
}
