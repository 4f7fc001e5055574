package translate

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/sys/trust"
)

const hostsFile = "hosts.toml"

// quoted matches the strings in a hosts.toml, some of which are the paths of certificates and keys.
var quoted = regexp.MustCompile(`"[^"\n]+"|'[^'\n]+'`)

// hostDir is a node's directory for one registry.
type hostDir struct {
	path  string
	files map[string]string
}

// readHostsDir reads what the nodes mount in a certs.d directory, and reports whether there is anything. Only the image
// store parses the files. Of a node's directories, the first that has a registry applies.
func (t *translator) readHostsDir(dir string) (found bool) {
	for _, n := range t.nodes {
		for _, host := range n.mountedNames(dir) {
			files := t.hostFiles(n, path.Join(dir, host))
			if len(files) == 0 {
				continue
			}
			found = true
			if _, known := n.hostDirs[host]; !known {
				n.hostDirs[host] = hostDir{path.Join(dir, host), files}
			}
		}
	}
	return found
}

// copyHostDirs copies the nodes' directories to the setting registries, which all nodes share. For each registry, the first
// node that has a directory applies, starting with the control plane.
func (t *translator) copyHostDirs() {
	sources := map[string]*node{}
	for _, n := range t.nodes {
		for host, dir := range sorted(n.hostDirs) {
			if first := sources[host]; first != nil {
				if !maps.Equal(dir.files, first.hostDirs[host].files) {
					t.noteIgnoredMount(n, first, dir.path)
				}
				continue
			}

			sources[host] = n
			all := t.registry("*")
			if all.HostsFiles == nil {
				all.HostsFiles = map[string]string{}
			}
			for name, content := range dir.files {
				all.HostsFiles[host+"/"+name] = content
			}
		}
	}
}

// registryFile returns the host's path of a certificate or key that a containerd patch names.
func (t *translator) registryFile(f field) string {
	file := t.hostFile(f)
	used, _ := trust.ReadFile(file) // the server reports a file that it cannot read
	for _, n := range t.nodes[1:] {
		if m, mounted := n.mounts.Resolve(f.text()); mounted && m.Host != file {
			if own, _ := trust.ReadFile(m.Host); !bytes.Equal(own, used) {
				t.noteIgnoredMount(n, t.nodes[0], f.text())
			}
		}
	}
	return file
}

func (t *translator) noteIgnoredMount(n, used *node, nodePath string) {
	t.note("%s.extraMounts: %s is ignored: all nodes share their registry settings, and use those of %s", n.key, nodePath, used.key)
}

// hostFiles returns the files that containerd reads for one registry: its hosts.toml and those that it names, or else the
// certificates and keys in its directory.
func (t *translator) hostFiles(n *node, dir string) map[string]string {
	files := map[string]string{}
	text := t.readMounted(n, path.Join(dir, hostsFile))
	if text == "" {
		for _, name := range n.mountedNames(dir) {
			if slices.Contains([]string{".crt", ".cert", ".key"}, path.Ext(name)) {
				files[name] = t.readMounted(n, path.Join(dir, name))
			}
		}
		return files
	}

	// The paths are the node's, so each file moves next to the copy.
	text = quoted.ReplaceAllStringFunc(text, func(literal string) string {
		file := literal[1 : len(literal)-1]
		if !path.IsAbs(file) {
			file = path.Join(dir, file)
		}
		content := t.readMounted(n, file)
		if content == "" {
			return literal
		}
		name := fmt.Sprintf("%d.pem", len(files))
		files[name] = content
		return `"` + name + `"`
	})
	files[hostsFile] = text
	return files
}

// mountedNames lists a directory of the node, as far as mounts provide it.
func (n *node) mountedNames(dir string) (names []string) {
	if m, ok := n.mounts.Resolve(dir); ok {
		names, _ = fs.Glob(os.DirFS(m.Host), "*") // the pattern is valid
	}
	for _, m := range n.mounts {
		if rest, below := strings.CutPrefix(m.Node, path.Clean(dir)+"/"); below {
			names = append(names, strings.Split(rest, "/")[0])
		}
	}
	return names
}

// readMounted returns the content of a node's file, or "" if no mount provides it.
func (t *translator) readMounted(n *node, file string) string {
	m, mounted := n.mounts.Resolve(file)
	if !mounted {
		return ""
	}
	content, err := trust.ReadFile(m.Host)
	if errors.Is(err, fs.ErrPermission) || trust.IsUntrusted(err) {
		t.reject(file, "%v", err)
	}
	return string(content)
}
