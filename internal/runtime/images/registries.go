package images

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/kube/yamltext"
	"github.com/proa-project/proa/internal/sys/pattern"
	"github.com/proa-project/proa/internal/sys/trust"
)

// anyRegistry is the key for all registries that have no entry.
const anyRegistry = "*"

// Registries is the content of registries.yaml. The keys are the hosts of image names ("docker.io", "localhost:5000"); "*"
// matches every host without an entry.
//
//	registries:
//	  docker.io:
//	    mirrors: ["http://127.0.0.1:5000", "https://mirror.example/dockerhub"]
//	  registry.example:5000:
//	    plainHTTP: true
//	  private.example:
//	    caFile: /etc/ssl/private-ca.pem
//	    username: puller
//	    password: secret
//
// Registries on loopback addresses use plain HTTP by default. The file can also have k3s's format (see k3sFile).
type Registries struct {
	Registries map[string]Registry `json:"registries"`
	// HostsDirs are directories in the format of containerd's certs.d. The first one that has a registry's host applies.
	HostsDirs []string `json:"hostsDirs,omitempty"`
}

// Registry has the settings of one registry.
type Registry struct {
	// Mirrors are tried in order, before the registry itself. A mirror's TLS settings and credentials come from the entry
	// for the mirror's host.
	Mirrors []string `json:"mirrors,omitempty"`
	// MirrorOnly disables the fallback to the registry itself.
	MirrorOnly bool `json:"mirrorOnly,omitempty"`
	// Rewrite maps regular expressions to replacements for the repository's name on the mirrors.
	Rewrite map[string]string `json:"rewrite,omitempty"`
	// DigestsOnly prevents this host from resolving tags when it is used as a mirror, so it serves only content verified
	// by digest.
	DigestsOnly bool `json:"digestsOnly,omitempty"`
	// AnyDestination turns off the destination policy for the URLs that this registry and its images name.
	AnyDestination bool `json:"anyDestination,omitempty"`

	PlainHTTP          bool   `json:"plainHTTP,omitempty"`
	InsecureSkipVerify bool   `json:"insecureSkipVerify,omitempty"`
	CAFile             string `json:"caFile,omitempty"` // trusted in addition to the host's CAs
	CertFile           string `json:"certFile,omitempty"`
	KeyFile            string `json:"keyFile,omitempty"`

	// Auth is used when a pull supplies no credentials.
	Auth
	Headers map[string]string `json:"headers,omitempty"`

	// HostsFiles, which only the entry "*" can have, are the files of one more of the HostsDirs, by their relative paths.
	HostsFiles map[string]string `json:"hostsFiles,omitempty"`

	exactPaths bool // the path of each mirror is the root of its API, as in k3s
}

// loadRegistries reads the first existing file of paths. It is called for every pull, so
// that changes take effect without a restart.
func loadRegistries(paths []string) (Registries, error) {
	for _, path := range paths {
		data, err := trust.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return Registries{}, err
		}
		r, err := parseRegistries(data, filepath.Dir(path))
		if err != nil {
			return Registries{}, fmt.Errorf("%s: %w", path, err)
		}
		return r, nil
	}
	return Registries{}, nil
}

// RegistriesFiles returns the paths that a registries.yaml refers to, or none if it is invalid.
func RegistriesFiles(path string) []string {
	r, err := loadRegistries([]string{path})
	if err != nil {
		return nil
	}
	paths := r.HostsDirs
	for _, reg := range r.Registries {
		paths = append(paths, reg.CAFile, reg.CertFile, reg.KeyFile)
	}
	return slices.DeleteFunc(paths, func(path string) bool { return path == "" })
}

// CheckRegistries returns an error if data is not a valid registries.yaml.
func CheckRegistries(data []byte) error {
	_, err := parseRegistries(data, "")
	return err
}

// parseRegistries parses a registries.yaml in proa's or k3s's format. Relative paths are resolved against dir.
func parseRegistries(data []byte, dir string) (Registries, error) {
	var file struct {
		Registries map[string]Registry `json:"registries"`
		HostsDirs  []string            `json:"hostsDirs"`
		k3sFile
	}
	if err := yamltext.UnmarshalStrict(data, &file); err != nil {
		return Registries{}, err
	}
	all, err := file.convert()
	if err != nil {
		return Registries{}, err
	}
	for host, reg := range file.Registries {
		if converted, ok := all[host]; ok {
			if !reflect.DeepEqual(reg, Registry{AnyDestination: true}) { // k3s's format has no such key
				return Registries{}, fmt.Errorf("%s is listed under registries and also under mirrors or configs", host)
			}
			reg = converted
			reg.AnyDestination = true
		}
		all[host] = reg
	}
	for host, reg := range all {
		for _, path := range []*string{&reg.CAFile, &reg.CertFile, &reg.KeyFile} {
			if *path != "" && !filepath.IsAbs(*path) {
				*path = filepath.Join(dir, *path)
			}
			if *path == "" {
				continue
			}
			if err := trust.Check(*path); trust.IsUntrusted(err) {
				return Registries{}, fmt.Errorf("%s: %w", host, err)
			}
		}
		all[host] = reg
	}
	r := Registries{Registries: all}
	for _, path := range file.HostsDirs {
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		r.HostsDirs = append(r.HostsDirs, path)
	}
	return r, r.validate()
}

func (r Registries) validate() error {
	patterns := pattern.Default
	for host, reg := range r.Registries {
		for i, m := range reg.Mirrors {
			u, err := url.Parse(m)
			if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
				return fmt.Errorf("%s: mirror %d must have the form http://host:port or https://host/path", host, i+1)
			}
		}
		for text := range reg.Rewrite {
			if err := patterns.Charge(text); err != nil {
				return fmt.Errorf("%s: rewrite: %w", host, err)
			}
		}
		for name := range reg.HostsFiles {
			if host != anyRegistry || !filepath.IsLocal(name) {
				return fmt.Errorf("%s: hostsFiles: %.200q must be a relative path, in the entry %q", host, name, anyRegistry)
			}
		}
		if reg.MirrorOnly && len(reg.Mirrors) == 0 {
			return fmt.Errorf("%s: mirrorOnly without mirrors", host)
		}
		if (reg.CertFile == "") != (reg.KeyFile == "") {
			return fmt.Errorf("%s: certFile and keyFile must be set together", host)
		}
	}
	return nil
}

// entry returns the settings for host, also matching equivalent spellings (see canonicalHost).
func (r Registries) entry(host string) (Registry, bool) {
	if reg, ok := r.Registries[host]; ok {
		return reg, true
	}
	for _, key := range slices.Sorted(maps.Keys(r.Registries)) {
		if canonicalHost("https", key) == canonicalHost("https", host) {
			return r.Registries[key], true
		}
	}
	return Registry{}, false
}

// get returns the settings for image names with that host. Credentials and headers under "*" are never used: anyone who
// can create a pod could have them sent to a server of their choice.
func (r Registries) get(host string) Registry {
	reg, ok := r.entry(host)
	if !ok {
		reg = r.Registries[anyRegistry]
		reg.Auth, reg.Headers = Auth{}, nil
	}
	return reg
}

// with returns the settings for a pull from host.
func (r Registries) with(host string, insecure Insecure) Registries {
	if insecure == (Insecure{}) {
		return r
	}
	reg := r.get(host)
	reg.PlainHTTP, reg.InsecureSkipVerify = reg.PlainHTTP || insecure.PlainHTTP, reg.InsecureSkipVerify || insecure.InsecureSkipVerify

	all := map[string]Registry{}
	maps.Copy(all, r.Registries)
	all[host] = reg
	return Registries{Registries: all, HostsDirs: r.HostsDirs}
}

// endpoint is a server that has the images of a registry: a mirror or the registry itself.
type endpoint struct {
	Scheme, Host, Path string
	Settings           Registry
	Rewrite            map[string]string
	Mirror             bool
	getsLogin          bool              // a mirror gets the credentials of the pull
	tls                *tls.Config       // from the registry's directory, if it has one
	httpFallback       bool              // use HTTP if the server does not speak TLS
	dialTimeout        time.Duration     // from the registry's directory; 0 leaves it to the dialer
	via                http.RoundTripper // custom transport; see Hooks.ClusterRegistry
}

// endpoints returns the servers for image names with that host, in the order to try them.
func (r Registries) endpoints(host string) ([]endpoint, error) {
	reg := r.get(host)
	var out []endpoint
	for _, m := range reg.Mirrors {
		u, err := url.Parse(m)
		if err != nil {
			return nil, err
		}
		path := strings.TrimSuffix(u.Path, "/")
		if !reg.exactPaths && !strings.Contains(path+"/", "/v2/") {
			path = "/v2" + path
		}
		settings, _ := r.entry(u.Host) // the "*" entry does not apply to mirrors
		e := endpoint{Scheme: u.Scheme, Host: apiHost(u.Host), Path: cmp.Or(path, "/v2"), Settings: settings, Rewrite: reg.Rewrite}
		// k3s files often list the registry as its own mirror, to select plain HTTP. Such an endpoint is not treated as a
		// mirror, so it receives the pod's credentials.
		e.Mirror = canonicalHost(u.Scheme, u.Host) != canonicalHost(u.Scheme, host) || !reg.exactPaths && !slices.Contains(reg.schemes(host), u.Scheme)
		out = append(out, e)
	}
	if reg.MirrorOnly {
		return out, nil
	}
	for _, scheme := range reg.schemes(host) {
		self := endpoint{Scheme: scheme, Host: apiHost(host), Path: "/v2", Settings: reg}
		if !slices.ContainsFunc(out, self.equal) {
			out = append(out, self)
		}
	}
	return out, nil
}

func (e endpoint) equal(other endpoint) bool {
	return e.Scheme == other.Scheme && e.Host == other.Host && e.Path == other.Path && len(e.Rewrite)+len(other.Rewrite) == 0
}

// schemes returns the schemes to try for the registry itself.
func (reg Registry) schemes(host string) []string {
	switch {
	case reg.PlainHTTP:
		return []string{"http"}
	case !endpoint{Host: host}.onLoopback():
		return []string{"https"}
	case reg.CAFile != "" || reg.CertFile != "" || reg.InsecureSkipVerify:
		return []string{"https", "http"}
	}
	return []string{"http"}
}

// repository returns the name of a repository on this endpoint. The first matching rewrite in alphabetical order applies.
func (e endpoint) repository(name string) string {
	for _, pattern := range slices.Sorted(maps.Keys(e.Rewrite)) {
		if re, err := regexp.Compile(pattern); err == nil && re.MatchString(name) {
			return re.ReplaceAllString(name, e.Rewrite[pattern])
		}
	}
	return name
}

// apiHost returns the host that serves a registry's API.
func apiHost(host string) string {
	if host == "docker.io" {
		return "registry-1.docker.io"
	}
	return host
}
