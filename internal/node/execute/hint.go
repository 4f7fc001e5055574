package execute

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distribution/reference"
)

// pullAttempt holds the inputs of a failed pull, to explain the failure.
type pullAttempt struct {
	image      string
	secrets    []credential // credentials in the pod's pull secrets, for any registry
	matching   []credential // those for this image
	unreadable []string     // pull secrets that could not be read
}

// pullHints maps error texts to explanations. The first match wins.
var pullHints = []struct {
	says []string
	hint func(t pullAttempt, host string) string
}{
	{[]string{"401", "403", "unauthorized", "denied", "authorization failed", "insufficient_scope", "no basic auth"}, authHint},
	{[]string{"not found", "404", "manifest unknown", "name unknown"}, func(_ pullAttempt, host string) string {
		return host + " has no such image or tag: check the name"
	}},
	{[]string{"http response to https client"}, func(_ pullAttempt, host string) string {
		return host + " uses plain HTTP: configure that in registries.yaml"
	}},
	{[]string{"x509", "certificate"}, func(_ pullAttempt, host string) string {
		return "the node does not trust " + host + "'s certificate: configure its CA in registries.yaml"
	}},
	{[]string{"no such host", "connection refused", "no route to host", "network is unreachable", "i/o timeout", "deadline exceeded", "server misbehaving"},
		func(_ pullAttempt, host string) string {
			return "the node cannot reach " + host + ": configure a mirror in registries.yaml, or load the image with `proa image import`"
		}},
}

func (t pullAttempt) hint(err error) string {
	host := "the registry"
	if named, err := reference.ParseNormalizedNamed(t.image); err == nil {
		host = reference.Domain(named)
	}
	// The names of the image and of the registry may look like one of the texts, as in registry:4010/app:v1.403.
	text := strings.ToLower(strings.NewReplacer(t.image, "", host, "").Replace(err.Error()))
	for _, h := range pullHints {
		if slices.ContainsFunc(h.says, func(s string) bool { return strings.Contains(text, s) }) {
			return h.hint(t, host)
		}
	}
	return ""
}

// authHint explains an authentication failure in terms of the credentials in the pod's pull secrets.
func authHint(t pullAttempt, host string) string {
	switch {
	case len(t.unreadable) > 0:
		return fmt.Sprintf("%s asks for a password, and secret %s can't be read: create it in the pod's namespace", host, strings.Join(t.unreadable, ", "))
	case len(t.matching) > 0:
		return fmt.Sprintf("%s refuses the password of %s for this image", host, names(t.matching))
	case len(t.secrets) > 0:
		var are []string
		for _, c := range t.secrets {
			are = append(are, fmt.Sprintf("secret %s is for %s", c.secret, c.registry))
		}
		return fmt.Sprintf("%s asks for a password: %s", host, strings.Join(slices.Compact(are), ", "))
	}
	return host + " asks for a password: name a secret for it (kubectl create secret docker-registry) in the pod's imagePullSecrets"
}

func names(list []credential) string {
	var out []string
	for _, c := range list {
		if c.provider != "" {
			out = append(out, "credential provider "+c.provider)
			continue
		}
		out = append(out, "secret "+c.secret)
	}
	return strings.Join(slices.Compact(out), ", ")
}
