package archiver

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/trust"
)

// secrecy specifies whether the copy of a file in a backup opens anything else than the backup and its cluster, such as a
// bucket, a registry, or Secrets that are encrypted at rest. It has no default, so that the tables below must decide.
type secrecy int

const (
	opensNothing secrecy = iota + 1 // it is the cluster's own, or no backup has it
	mayOpen                         // if it has credentials
	opens
)

// entrySecrecy classifies the entries of a data directory that backups have, by their patterns.
var entrySecrecy = map[string]secrecy{
	"cluster.json": opensNothing, "settings.json": opensNothing, "local-nodes.yaml": opensNothing,
	"pki/": opensNothing, "etcd/": opensNothing, "storage/": opensNothing, "image-archives/": opensNothing,
	"addons/": opensNothing, layout.BuiltinAddon: opensNothing, // the state has the same objects

	"s3.yaml": opens,

	"registries.yaml proxy.yaml encryption.yaml": mayOpen, "*.yaml": mayOpen, "config.json .dockercfg": mayOpen,
	"*.crt *.key *.pem": mayOpen, "certs/ credential-providers/ seccomp/": mayOpen,
}

// settingSecrecy classifies the settings that are secret or name a file.
var settingSecrecy = map[string]secrecy{
	// A backup has these files, in its metadata, in the state or at their default paths.
	"s3-config": opens, "encryption-provider-config": mayOpen, "config": mayOpen,
	"audit-webhook-config-file": mayOpen, "audit-policy-file": mayOpen, "authentication-config": mayOpen,
	"admission-control-config-file": mayOpen, "scheduler-config": mayOpen,

	// It has at most the paths of these.
	"data-dir": opensNothing, "kubeconfig": opensNothing, settings.VolumesDirKey: opensNothing, "audit-log-path": opensNothing,
	"pod-manifest-path": opensNothing, "etcd-cafile": opensNothing, "etcd-certfile": opensNothing, "etcd-keyfile": opensNothing,
	"image-credential-provider-config": opensNothing, "image-credential-provider-bin-dir": opensNothing,

	// These values are masked or not saved. That of registries is in registries.yaml.
	"token": opensNothing, "manifest-url": opensNothing, "manifest-url-header": opensNothing, "registries": opensNothing,
}

// Secrets returns the files with which a server's backup in clear text would open something else than its own cluster.
func Secrets(l layout.Layout, flags settings.Values) ([]string, error) {
	found := map[string]bool{}
	add := func(path string, s secrecy) {
		if s == opensNothing {
			return
		}
		for _, file := range filesIn(path) {
			if s == opens || hasCredentials(file) {
				found[file] = true
			}
		}
	}

	names, err := l.Names(func(name string) bool { return layout.Is(name, layout.Saved) })
	for _, name := range names {
		listed, _ := layout.Lookup(name)
		add(filepath.Join(l.Data, name), entrySecrecy[listed.Patterns])
	}
	for name, s := range settingSecrecy {
		for _, path := range flags[name] {
			add(path, s)
		}
	}
	return slices.Sorted(maps.Keys(found)), err
}

// filesIn returns the regular files at or below a path. A backup follows only a link at the top, and lacks what cannot be read.
func filesIn(path string) (files []string) {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		return []string{path}
	}
	_ = fs.WalkDir(os.DirFS(path), ".", func(name string, file fs.DirEntry, err error) error {
		if err == nil && file.Type().IsRegular() {
			files = append(files, filepath.Join(path, name))
		}
		return nil
	})
	return files
}

var (
	// credentialText matches a private key, a URL with a user, and a variable that a script sets to a literal secret.
	credentialText = regexp.MustCompile(`PRIVATE KEY-----|AGE-SECRET-KEY-|://[^/\s"']+@|(?i:(password|secret|token|_key)=["']?[^\s"'$])`)
	// credentialField matches the fields, and the names of environment variables, whose values are credentials.
	credentialField = regexp.MustCompile(`(?i)(password|secret|token|key-data|access_?key|api_?key|headers?)$|^auth$`)
	// proxyUser matches a proxy with a user and no scheme.
	proxyUser = regexp.MustCompile(`^[^/\s]+:[^/\s]*@[^/\s]+$`)
)

// hasCredentials reports whether a file has credentials, or may have some because it is a document that cannot be parsed.
func hasCredentials(file string) bool {
	data, err := trust.ReadFile(file)
	switch extension := filepath.Ext(file); {
	case err != nil: // no backup has it
		return false
	case extension == ".key" || extension == ".p12" || extension == ".pfx":
		return true
	case bytes.HasPrefix(data, []byte("\x7fELF")): // a plugin's strings look like credentials
		return false
	}

	found, err := findCredentials(data)
	return found || err != nil && slices.Contains([]string{".yaml", ".yml", ".json", ".dockercfg"}, filepath.Ext(file))
}

// TextHasCredentials reports whether a valid configuration file has credentials.
func TextHasCredentials(data []byte) bool {
	found, _ := findCredentials(data)
	return found
}

// findCredentials returns an error if it has found none, but the data is not YAML.
func findCredentials(data []byte) (bool, error) {
	if credentialText.Match(data) {
		return true, nil
	}
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return false, nil
		case err != nil:
			return false, err
		case nodeHasCredentials(&document):
			return true, nil
		}
	}
}

func nodeHasCredentials(n *yaml.Node) bool {
	if n.Kind == yaml.ScalarNode { // the file may be in UTF-16, or have escapes
		return credentialText.MatchString(n.Value)
	}
	for i := 1; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		field, value := n.Content[i-1].Value, n.Content[i]
		isSet := len(value.Content) > 0 || value.Value != "" && value.Tag != "!!null" && value.Tag != "!!bool"
		switch {
		case isSet && credentialField.MatchString(field),
			field == "name" && credentialField.MatchString(value.Value),
			field == "hostsFiles" && isSet, // these can have headers
			(field == "httpProxy" || field == "httpsProxy") && proxyUser.MatchString(value.Value):
			return true
		}
	}
	return slices.ContainsFunc(n.Content, nodeHasCredentials)
}
