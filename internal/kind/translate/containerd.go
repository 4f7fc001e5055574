package translate

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
	"go.yaml.in/yaml/v3"
	"sigs.k8s.io/kind/pkg/apis/config/v1alpha4"
)

// Registry is an entry of the key "registries".
type Registry struct {
	Mirrors            []string `yaml:"mirrors,omitempty"`
	InsecureSkipVerify bool     `yaml:"insecureSkipVerify,omitempty"`
	CAFile             string   `yaml:"caFile,omitempty"`
	CertFile           string   `yaml:"certFile,omitempty"`
	KeyFile            string   `yaml:"keyFile,omitempty"`
	Username           string   `yaml:"username,omitempty"`
	Password           string   `yaml:"password,omitempty"`
	IdentityToken      string   `yaml:"identityToken,omitempty"`

	HostsFiles map[string]string `yaml:"hostsFiles,omitempty"`
}

// defaultHostsDir is where containerd looks for the directories with hosts.toml.
const defaultHostsDir = "/etc/containerd/certs.d"

// deviceOwnership is the setting for containerd's key of the same name.
const deviceOwnership = "device-ownership-from-security-context"

// These limit a patch and a node's whole file, because the parser's cost grows quadratically with the depth of keys.
const maxTOMLBytes, maxNodeTOMLBytes = 8 << 10, 64 << 10

func (t *translator) registry(host string) *Registry {
	if t.Registries[host] == nil {
		t.Registries[host] = &Registry{}
	}
	return t.Registries[host]
}

func (t *translator) containerd(c v1alpha4.Cluster) {
	if len(c.ContainerdConfigPatchesJSON6902) > 0 {
		t.reject("containerdConfigPatchesJSON6902", "not supported: set mirrors in containerdConfigPatches")
	}
	for i, text := range c.ContainerdConfigPatches {
		t.containerdTable("", t.parseTOML(fmt.Sprintf("containerdConfigPatches[%d]", i), text))
	}
	t.readHostsDir(defaultHostsDir)
	t.copyHostDirs()
}

// Containerd returns the registries.yaml for the config.toml of the node on which it runs, and a Cluster that has the
// file's settings and notes for the user.
func Containerd(name, config string) (registries []byte, c Cluster, err error) {
	t := newTranslator(Options{}, "")
	t.Settings = map[string]any{deviceOwnership: false} // a server would otherwise remember a key that was removed
	t.inNodeImage, t.hostsDirs = true, []string{defaultHostsDir, "/etc/docker/certs.d"}
	t.containerdTable("", t.parseTOML(name, config))
	if c, err = t.result(); err != nil {
		return nil, c, err
	}
	registries, err = yaml.Marshal(map[string]any{"registries": t.Registries, "hostsDirs": t.hostsDirs})
	return registries, c, err
}

func (t *translator) parseTOML(key, text string) field {
	table := map[string]any{}
	switch {
	case t.inNodeImage && len(text) > maxNodeTOMLBytes:
		t.reject(key, "is larger than %d KiB: move mirrors to hosts.toml files", maxNodeTOMLBytes>>10)
		text = ""
	case !t.inNodeImage && len(text) > maxTOMLBytes:
		t.reject(key, "is larger than %d KiB: split it", maxTOMLBytes>>10)
		text = ""
	}
	if _, err := toml.Decode(text, &table); err != nil {
		t.reject(key, "%v", err)
	}
	return field{key: key, value: table}
}

// containerdTable applies the keys of a table. name is its dotted path.
func (t *translator) containerdTable(name string, table field) {
	for _, f := range t.entries(table) {
		key := name + "." + f.name
		r := scopes()["containerd"].findEnding(key)
		_, isTable := f.value.(map[string]any)
		switch {
		case f.name == "snapshotter" && f.text() == "overlayfs": // the image's own file has it
		case isTable && strings.HasSuffix(name, ".runtimes") && needsRuntimeClass(f.name):
			t.note("%.200s is not applied: a pod whose RuntimeClass has this handler fails, unless runtimes.yaml defines it", f.key)
		case r.decision == "" && isTable:
			t.containerdTable(key, f)
		case r.decision == "" && containerdIgnores(name):
			t.warnUnknown(f)
		case !t.decide(r, f):
		case f.name == "device_ownership_from_security_context":
			if _, isBool := f.value.(bool); !isBool {
				t.reject(f.key, "must be true or false")
			}
			t.Settings[deviceOwnership] = f.value
		case f.name == "config_path":
			t.configPath(strings.FieldsFunc(f.text(), func(r rune) bool { return r == ':' }))
		default:
			for _, host := range t.entries(f) {
				t.registryField(host.name, host)
			}
		}
	}
}

// needsRuntimeClass reports whether only pods with a RuntimeClass get one of containerd's runtimes. runc is the default,
// and an annotation selects untrusted.
func needsRuntimeClass(runtime string) bool { return runtime != "runc" && runtime != "untrusted" }

// containerdIgnores reports whether keys.txt has all keys of a table, so that containerd would only warn about others. It
// covers the daemon and its CRI plugins.
func containerdIgnores(table string) bool {
	for _, r := range scopes()["containerd/tables"] {
		if strings.Contains(table+".", "."+r.name+".") {
			return false
		}
	}
	return !strings.HasPrefix(table, ".plugins.") || strings.Contains(table+".", ".cri.")
}

// configPath applies the directories with hosts.toml files.
func (t *translator) configPath(dirs []string) {
	if t.inNodeImage {
		t.hostsDirs = nil
		for _, dir := range dirs {
			t.hostsDirs = append(t.hostsDirs, path.Clean(dir))
		}
		return
	}
	found := false
	for _, dir := range dirs {
		found = t.readHostsDir(dir) || found
	}
	if !found && len(dirs) > 0 {
		t.note("%s is not in extraMounts, so it sets no mirrors; registries on the host's localhost need none", dirs[0])
	}
}

// registryField applies a setting of one registry.
func (t *translator) registryField(host string, f field) {
	file := func() string {
		f.value = path.Join("/", f.text())
		if t.inNodeImage {
			return f.text()
		}
		return t.registryFile(f)
	}
	if _, isTable := f.value.(map[string]any); isTable {
		for _, entry := range t.entries(f) {
			t.registryField(host, entry)
		}
		return
	}
	switch f.name {
	case "endpoint":
		for _, endpoint := range t.items(f) {
			t.addMirror(host, endpoint.text())
		}
	case "insecure_skip_verify":
		t.registry(host).InsecureSkipVerify = f.text() == "true"
	case "ca_file":
		t.registry(host).CAFile = file()
	case "cert_file":
		t.registry(host).CertFile = file()
	case "key_file":
		t.registry(host).KeyFile = file()
	case "username":
		t.registry(host).Username = f.text()
	case "password":
		t.registry(host).Password = f.text()
	case "identitytoken":
		t.registry(host).IdentityToken = f.text()
	case "auth":
		login, err := base64.StdEncoding.DecodeString(f.text())
		if err != nil {
			t.reject(f.key, "must be USER:PASSWORD in base64")
		}
		if r := t.registry(host); len(login) > 0 {
			r.Username, r.Password, _ = strings.Cut(string(login), ":")
		}
	default:
		t.warnUnknown(f)
	}
}

func (t *translator) addMirror(host, endpoint string) {
	if !strings.Contains(endpoint, "://") {
		endpoint = "https://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		t.reject("containerdConfigPatches", "a mirror of %s is not a URL", host)
		return
	}
	isContainer := !t.inNodeImage && !strings.ContainsAny(u.Hostname(), ".:") && u.Hostname() != "localhost"
	switch {
	case isContainer && (strings.HasPrefix(host, "localhost:") || strings.HasPrefix(host, "127.0.0.1:")):
		t.note("nodes pull from %s directly, as the host does, instead of from %s", host, u.Host)
		return
	case isContainer:
		t.note("nodes are not on Docker's network: the mirror %s works only if the host can resolve it", u.Host)
	}
	if r := t.registry(host); !slices.Contains(r.Mirrors, endpoint) {
		r.Mirrors = append(r.Mirrors, endpoint)
	}
}
