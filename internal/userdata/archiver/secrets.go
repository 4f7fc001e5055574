package archiver

import (
	"bytes"
	"crypto/x509"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
)

// secrecy specifies whether the copy of a file in a backup opens anything else than the backup and its cluster, such as a
// bucket, a registry, or Secrets that are encrypted at rest. It has no default, so that the tables below must decide.
type secrecy int

const (
	opensNothing secrecy = iota + 1 // it is the cluster's own, or no backup has it
	mayOpen                         // proa knows its format, and so the fields for credentials
	opaque                          // it may have any, unless it is a certificate
	opens
)

// entrySecrecy classifies the entries of a data directory that backups have, by their patterns.
var entrySecrecy = map[string]secrecy{
	"cluster.json": opensNothing, "settings.json": opensNothing, "local-nodes.yaml": opensNothing,
	"pki/": opensNothing, "etcd/": opensNothing, "storage/": opensNothing, "image-archives/": opensNothing,
	"addons/": opensNothing, layout.BuiltinAddon: opensNothing, // the state has the same objects

	"s3.yaml": opens,

	"registries.yaml proxy.yaml encryption.yaml": mayOpen,

	"*.yaml": opaque, "config.json .dockercfg": opaque, "*.crt *.key *.pem": opaque, "certs/ credential-providers/ seccomp/": opaque,
}

// knownFormats returns the exceptions among the opaque entries. The credential providers' configuration is not one,
// because only their plugins know what its arguments and variables mean.
func knownFormats(l layout.Layout) []string {
	return []string{l.Runtimes(), l.Kubelet(), l.Authentication(), l.AuditPolicy(), filepath.Join(l.Data, "seccomp")}
}

// settingSecrecy classifies the settings that are secret or name a file.
var settingSecrecy = map[string]secrecy{
	// A backup has these files, in its metadata, in the state or at their default paths.
	"s3-config": opens, "encryption-provider-config": mayOpen, "config": mayOpen,
	"audit-webhook-config-file": opaque, "audit-policy-file": mayOpen, "authentication-config": mayOpen,
	"admission-control-config-file": mayOpen, "scheduler-config": mayOpen,

	// It has at most the paths of these.
	"data-dir": opensNothing, "kubeconfig": opensNothing, settings.VolumesDirKey: opensNothing, "audit-log-path": opensNothing,
	"pod-manifest-path": opensNothing, "etcd-cafile": opensNothing, "etcd-certfile": opensNothing, "etcd-keyfile": opensNothing,
	"image-credential-provider-config": opensNothing, "image-credential-provider-bin-dir": opensNothing,

	// These values are masked or not saved. That of registries is in registries.yaml.
	"token": opensNothing, "manifest-url": opensNothing, "manifest-url-header": opensNothing, "registries": opensNothing,
}

// Secrets returns the files with which a server's backup in clear text may open something else than its own cluster.
func Secrets(l layout.Layout, flags settings.Values) (found []string, _ error) {
	classes := map[string]secrecy{}
	add := func(path string, s secrecy) {
		if s == opensNothing {
			return
		}
		for _, file := range filesIn(filepath.Clean(path)) {
			if classes[file] != opens {
				classes[file] = s
			}
		}
	}

	// A file's use says more about it than its name, so that comes last.
	names, err := l.Names(func(name string) bool { return layout.Is(name, layout.Saved) })
	for _, name := range names {
		listed, _ := layout.Lookup(name)
		add(filepath.Join(l.Data, name), entrySecrecy[listed.Patterns])
	}
	for _, path := range knownFormats(l) {
		add(path, mayOpen)
	}
	for name, s := range settingSecrecy {
		for _, path := range flags[name] {
			add(path, s)
		}
	}

	for file, s := range classes {
		if s == opens || s == mayOpen && hasCredentials(file) || s == opaque && !isPublic(file) {
			found = append(found, file)
		}
	}
	slices.Sort(found)
	return found, err
}

// filesIn returns the regular files at or below a path. A backup follows only a link at the top, and lacks what cannot be read.
func filesIn(path string) (files []string) {
	if checkFile(path) == nil {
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
	// credentialText matches a private key, a URL with a user or a query, a variable that is set to a literal secret, and a
	// field that is commented out.
	credentialText = regexp.MustCompile(`PRIVATE KEY-----|AGE-SECRET-KEY-|://[^/\s"']+@|https?://[^\s"']+\?\w+=|` +
		`(?i:(password|secret|token|_key)=["']?[^\s"'$]|#.*(password|secret|token|\bauth)["']?:[ \t]*["']?[^\s"'])`)
	// credentialField matches the fields, and the names of environment variables, whose values are credentials.
	credentialField = regexp.MustCompile(`(?i)(password|secret|token|key-?data|access_?key|api_?key|headers?)$|^auth$`)
	// proxyUser matches a proxy with a user and no scheme.
	proxyUser = regexp.MustCompile(`^[^/\s]+:[^/\s]*@[^/\s]+$`)

	pemBlock    = regexp.MustCompile(`-----BEGIN `)
	publicBlock = regexp.MustCompile(`-----BEGIN ((TRUSTED )?CERTIFICATE|X509 CRL|(RSA )?PUBLIC KEY)-----`)
)

// isPublic reports whether a file is empty, or has only certificates and public keys.
func isPublic(file string) bool {
	if !slices.Contains([]string{".crt", ".cer", ".cert", ".pem", ".pub"}, filepath.Ext(file)) { // a script may embed a certificate
		info, err := os.Stat(file)
		return err == nil && info.Size() == 0
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return false
	}
	if _, err := x509.ParseCertificates(data); err == nil {
		return true
	}
	blocks := len(pemBlock.FindAll(data, -1))
	return blocks > 0 && blocks == len(publicBlock.FindAll(data, -1))
}

// hasCredentials reports whether a document has credentials, or may have some because it cannot be parsed.
func hasCredentials(file string) bool {
	data, err := os.ReadFile(file)
	if err != nil {
		return true
	}
	found, err := findCredentials(data)
	return found || err != nil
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
