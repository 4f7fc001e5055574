package execute

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/distribution/reference"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/node/credentialprovider"
)

// credentials reads the pod's image pull secrets and selects those for the image, the most specific
// first. Secrets that can't be read are skipped, since another one may be sufficient.
func (e *Executor) credentials(ctx context.Context, pod *v1.Pod, image string) pullAttempt {
	t := pullAttempt{image: image}
	for _, ref := range pod.Spec.ImagePullSecrets {
		if ref.Name == "" {
			continue
		}
		secret, err := e.Objects.Secret(ctx, pod.Namespace, ref.Name)
		if err != nil {
			t.unreadable = append(t.unreadable, ref.Name)
			continue
		}
		t.secrets = append(t.secrets, parseSecret(secret)...)
	}
	t.matching = append(matchingCredentials(t.secrets, image), e.providedCredentials(ctx, image)...)
	return t
}

// providedCredentials returns what the node's credential providers have for the image.
func (e *Executor) providedCredentials(ctx context.Context, image string) []credential {
	if e.CredentialProviders == nil {
		return nil
	}
	var all []credential
	for _, c := range e.CredentialProviders.Credentials(ctx, image) {
		all = append(all, credential{provider: c.Provider, registry: normalize(c.Registry), auth: &runtimeapi.AuthConfig{Username: c.Username, Password: c.Password}})
	}
	return matchingCredentials(all, image)
}

// credential is one entry of a Docker config file, or one that a credential provider has returned.
type credential struct {
	secret   string // name of the Secret; "": of a provider
	uid      types.UID
	provider string
	registry string // host[:port][/path]; "*" matches a part of the host between dots
	auth     *runtimeapi.AuthConfig
}

// keys identifies a credential from a pull secret in two ways: by its password, and by its Secret, whose password may
// change. Node-wide credentials have no keys.
func (c credential) keys() []string {
	if c.secret == "" {
		return nil
	}
	password := sha256.Sum256(fmt.Appendf(nil, "%q", []string{c.auth.Username, c.auth.Password, c.auth.IdentityToken, c.auth.RegistryToken}))
	return []string{string(c.uid), hex.EncodeToString(password[:])}
}

type dockerEntry struct {
	Username, Password, Auth     string
	IdentityToken, RegistryToken string
}

func parseSecret(s *v1.Secret) []credential {
	var entries map[string]dockerEntry
	switch s.Type {
	case v1.SecretTypeDockerConfigJson:
		var file struct {
			Auths map[string]dockerEntry `json:"auths"`
		}
		if json.Unmarshal(s.Data[v1.DockerConfigJsonKey], &file) != nil {
			return nil
		}
		entries = file.Auths
	case v1.SecretTypeDockercfg:
		if json.Unmarshal(s.Data[v1.DockerConfigKey], &entries) != nil {
			return nil
		}
	}
	var out []credential
	for registry, entry := range entries {
		out = append(out, credential{secret: s.Name, uid: s.UID, registry: normalize(registry), auth: entry.config()})
	}
	return out
}

func (d dockerEntry) config() *runtimeapi.AuthConfig {
	user, password := d.Username, d.Password
	if d.Auth != "" && user == "" {
		if b, err := base64.StdEncoding.DecodeString(d.Auth); err == nil {
			user, password, _ = strings.Cut(string(b), ":")
		}
	}
	return &runtimeapi.AuthConfig{Username: user, Password: password, IdentityToken: d.IdentityToken, RegistryToken: d.RegistryToken}
}

// normalize removes the scheme and API version that `docker login` writes around the host.
func normalize(registry string) string {
	registry = strings.TrimPrefix(strings.TrimPrefix(registry, "https://"), "http://")
	registry = strings.TrimSuffix(registry, "/")
	for _, version := range []string{"/v1", "/v2"} {
		registry = strings.TrimSuffix(registry, version)
	}
	if registry == "index.docker.io" || registry == "registry-1.docker.io" {
		return "docker.io"
	}
	return registry
}

// matchingCredentials returns the credentials for the image: the host matches and the path is a
// prefix. The longest entry comes first.
func matchingCredentials(all []credential, image string) []credential {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return nil
	}
	var fit []credential
	for _, c := range all {
		if credentialprovider.Matches(c.registry, named.Name()) {
			fit = append(fit, c)
		}
	}
	slices.SortStableFunc(fit, func(a, b credential) int {
		if d := len(b.registry) - len(a.registry); d != 0 {
			return d
		}
		return strings.Compare(a.registry, b.registry)
	})
	return fit
}
