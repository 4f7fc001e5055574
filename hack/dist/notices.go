package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	licenseName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([-._][^.]*)?(\.(txt|md))?$`)
	// copyleftTitle matches the title of the GPL, LGPL and AGPL. Other licenses mention them, but not in capitals.
	copyleftTitle = regexp.MustCompile(`GNU (LESSER |LIBRARY |AFFERO )?GENERAL PUBLIC LICENSE`)
	// unlinkedDirs hold code that is not compiled into a module's importers.
	unlinkedDirs = []string{"vendor", "testdata", "hack", "docs", "examples", "tools"}
)

// licenseFiles returns a module's license and notice files, including those of code that it has copied from elsewhere.
// It rejects a module without a license, and a module under a GNU license, whose terms would apply to the whole binary.
func licenseFiles(dir string) (files []string, err error) {
	licensed := false
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains(unlinkedDirs, entry.Name()):
			return fs.SkipDir
		case entry.IsDir() || !licenseName.MatchString(entry.Name()) || filepath.Ext(path) == ".go":
			return nil
		}
		text, err := os.ReadFile(path)
		if copyleftTitle.Match(text) {
			return fmt.Errorf("%s is a GNU license, which needs a review", path)
		}
		files, licensed = append(files, path), licensed || filepath.Dir(path) == dir
		return err
	})
	if err == nil && !licensed {
		err = errors.New("the module has no license file")
	}
	return files, err
}

const noticesHeader = `Third-party notices for proa %[1]s

proa is licensed under the Apache License 2.0. Its binary contains the components below.

glibc and libseccomp are under the GNU Lesser General Public License 2.1, and are linked
statically into the container runtime that the Linux binary embeds.
You may modify them and relink proa. Their
exact sources, and those of proa, are in proa-lgpl-sources.tar, next to the other files of
this release: https://github.com/proa-project/proa/releases/tag/%[1]s
docs/internals/releasing.md in proa's source has the steps.

The source of each Go module, including those under the Mozilla Public License 2.0, is
available with: go mod download NAME@VERSION
`

// notices returns the text of every license and notice once, below the components that it applies to.
func notices(version string, components []component) ([]byte, error) {
	var texts []string
	users := map[string][]string{}
	for _, c := range components {
		for _, path := range c.files {
			data, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			text, user := strings.Trim(string(data), "\r\n"), c.name+" "+c.version
			if users[text] == nil {
				texts = append(texts, text)
			}
			if !slices.Contains(users[text], user) {
				users[text] = append(users[text], user)
			}
		}
	}
	var out bytes.Buffer
	fmt.Fprintf(&out, noticesHeader, version)
	for _, text := range texts {
		fmt.Fprintf(&out, "\n%s\n%s\n%s\n\n%s\n", strings.Repeat("=", 80), strings.Join(users[text], "\n"), strings.Repeat("-", 80), text)
	}
	return out.Bytes(), nil
}
