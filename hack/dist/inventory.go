package main

import (
	"bytes"
	"cmp"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// component is third-party code in a release.
type component struct {
	name, version string
	purl          string
	license       string   // an SPDX expression; empty for Go dependencies
	files         []string // license and notice files
}

// writeInventory writes the third-party notices and the SBOM of binaries.
func writeInventory(args []string) error {
	flags := flag.NewFlagSet("inventory", flag.ExitOnError)
	version := flags.String("version", "", "release version")
	libraries := flags.String("libraries", "", "the output of `libraries.sh list`")
	noticesFile := flags.String("notices", "", "where to write the notices")
	sbomFile := flags.String("sbom", "", "where to write the SBOM")
	_ = flags.Parse(args) // Parse exits on an error
	linked, err := cLibraries(*libraries)
	if err != nil {
		return err
	}
	modules, err := goModules(flags.Args())
	if err != nil {
		return err
	}
	all := slices.Concat(linked, modules)
	text, noticesErr := notices(*version, all)
	bom, sbomErr := sbom(*version, all)
	if err := errors.Join(noticesErr, sbomErr); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(*noticesFile, text, 0o644), os.WriteFile(*sbomFile, bom, 0o644))
}

func cLibraries(path string) (out []component, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(data)) {
		f := strings.Fields(line)
		if len(f) != 3 {
			return nil, fmt.Errorf("%s: want a name, a version and a file, not %q", path, line)
		}
		out = append(out, component{
			name: f[0], version: f[1], license: map[string]string{"glibc": "LGPL-2.1-or-later", "libseccomp": "LGPL-2.1-only"}[f[0]],
			purl:  purl("deb/debian/"+f[0], f[1]) + "?arch=source",
			files: []string{f[2], "/usr/share/common-licenses/LGPL-2.1"},
		})
	}
	return out, nil
}

// goModules returns the standard library and the modules that the binaries were built from, sorted by name.
func goModules(binaries []string) ([]component, error) {
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	std := component{name: "stdlib", files: []string{strings.TrimSpace(string(goroot)) + "/LICENSE"}}
	modules := map[string]bool{}
	for _, path := range binaries {
		info, err := buildinfo.ReadFile(path)
		if err != nil {
			return nil, err
		}
		std.version, std.purl = info.GoVersion, purl("golang/stdlib", strings.TrimPrefix(info.GoVersion, "go"))
		for _, dep := range info.Deps {
			dep = cmp.Or(dep.Replace, dep)
			modules[dep.Path+"@"+dep.Version] = true
		}
	}
	listing, err := exec.Command("go", append([]string{"mod", "download", "-json"}, slices.Sorted(maps.Keys(modules))...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("go mod download: %w\n%s", err, listing)
	}
	out := []component{std}
	for decoder := json.NewDecoder(bytes.NewReader(listing)); decoder.More(); {
		var m struct{ Path, Version, Dir string }
		if err := decoder.Decode(&m); err != nil {
			return nil, err
		}
		files, err := licenseFiles(m.Dir)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.Path, err)
		}
		out = append(out, component{name: m.Path, version: m.Version, purl: purl("golang/"+m.Path, m.Version), files: files})
	}
	return out, nil
}

func purl(name, version string) string {
	return "pkg:" + name + "@" + strings.ReplaceAll(version, "+", "%2B")
}
