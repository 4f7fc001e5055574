package bundle

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/sys/lazyregexp"
	"github.com/proa-project/proa/internal/sys/process"
	"github.com/proa-project/proa/internal/sys/redact"
)

const redacted = redact.Mask

// Only secrets within this length range, in bytes, are scrubbed. Shorter values would match common words, and longer
// values do not appear in messages.
const minSecret, maxSecret = 8, 4096

// secrets is a set of values that must not appear in a bundle.
type secrets map[string]bool

// add records a secret in the forms in which it may appear: line by line, escaped as in a quoted string, and in base64.
func (s secrets) add(value string) {
	if len(value) < minSecret || !utf8.ValidString(value) {
		return
	}
	for _, line := range append(strings.Split(value, "\n"), base64.StdEncoding.EncodeToString([]byte(value))) {
		if line = strings.TrimSpace(line); len(line) >= minSecret && len(line) <= maxSecret {
			for range 3 { // a message can quote the value, and JSON then quotes the message
				quoted := strconv.Quote(line)
				s[line], line = true, quoted[1:len(quoted)-1]
			}
		}
	}
}

// addCluster adds the data of Secrets and ConfigMaps, and the values of container environment variables.
func (s secrets) addCluster(ctx context.Context, api kubernetes.Interface) error {
	ctx, cancel := context.WithTimeout(ctx, 3*partTimeout)
	defer cancel()
	core := api.CoreV1()
	return errors.Join(
		each(ctx, core.Secrets("").List, func(secret *v1.Secret) error {
			for key, value := range secret.Data {
				if secret.Type != v1.SecretTypeServiceAccountToken || key != v1.ServiceAccountNamespaceKey {
					s.add(string(value))
				}
			}
			return nil
		}),
		each(ctx, core.ConfigMaps("").List, func(c *v1.ConfigMap) error {
			for _, value := range c.Data {
				s.add(value)
			}
			for _, value := range c.BinaryData {
				s.add(string(value))
			}
			return nil
		}),
		each(ctx, core.Pods("").List, func(p *v1.Pod) error {
			containers := slices.Concat(p.Spec.InitContainers, p.Spec.Containers)
			for _, c := range p.Spec.EphemeralContainers {
				containers = append(containers, v1.Container(c.EphemeralContainerCommon))
			}
			for _, c := range containers {
				for _, variable := range c.Env {
					s.add(variable.Value)
				}
			}
			return nil
		}),
	)
}

var secretName = lazyregexp.MustCompile(`(?i)password|token|secret|accesskey|^auth$|header|^value$`)

// addHost adds the credentials found in the node's configuration files and in the server's settings and environment. It
// skips files that it cannot read; the bundle does not include those files.
func (s secrets) addHost(l layout.Layout, pid int) {
	files, _ := filepath.Glob(filepath.Join(l.Data, "*.yaml"))
	for _, file := range files {
		var content yaml.Node // it keeps a password of digits as it is written
		if data, err := os.ReadFile(file); err == nil && yaml.Unmarshal(data, &content) == nil {
			s.addSettings(&content, false)
		}
	}
	flags, _ := savedFlags(l)
	_, hidden := splitFlags(append(flags, process.Arguments(pid)...))
	passed, _ := persist.Load(persist.SecretsPath(l))
	for _, value := range slices.Concat(hidden, passed["manifest-url"], passed["manifest-url-header"]) {
		for _, word := range strings.FieldsFunc(value, func(r rune) bool { return r == ':' || r == ',' || r == ' ' }) {
			s.add(word)
		}
	}
	running, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	saved, _ := os.ReadFile(l.ServiceEnvironment())
	for _, variable := range slices.Concat(strings.Split(string(running), "\x00"), strings.Split(string(saved), "\n"), os.Environ()) {
		name, value, _ := strings.Cut(variable, "=")
		if secretName.MatchString(name) {
			s.add(strings.Trim(value, `"`))
		} else if at := strings.LastIndex(value, "@"); at >= 0 && strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			s.add(value[strings.LastIndex(value[:at], ":")+1 : at])
		}
	}
}

func (s secrets) addSettings(n *yaml.Node, secret bool) {
	if secret {
		s.add(cmp.Or(n.Alias, n).Value)
	}
	for i, child := range n.Content {
		if n.Kind != yaml.MappingNode {
			s.addSettings(child, secret)
		} else if i%2 == 1 {
			s.addSettings(child, secret || secretName.MatchString(n.Content[i-1].Value))
		}
	}
}

// credentials are patterns for text that looks like a credential. Everything after the first capture group is redacted.
var credentials = []*lazyregexp.Regexp{
	lazyregexp.MustCompile(`(lifecycle hook \()[^\n]*`), // a hook's command and output
	lazyregexp.MustCompile(`(?s)(-----BEGIN [A-Z ]*PRIVATE KEY-----).*?(?:-----END [A-Z ]*-----|$)`),
	lazyregexp.MustCompile(`(://)[^\s"/]*@`),                          // the user and password of a URL
	lazyregexp.MustCompile(`(https?://[^\s"?]*\?)[^\s"\\]+`),          // the query string of a URL
	lazyregexp.MustCompile(`(?i)(\b(?:bearer|basic) )[\w.~+/=-]{8,}`), // an Authorization header
	lazyregexp.MustCompile(`()\beyJ[\w-]+\.[\w-]+\.[\w-]*`),           // a JWT
	lazyregexp.MustCompile(`(\b[a-z0-9]{6}\.)[a-z0-9]{16}\b`),         // a join token
	lazyregexp.MustCompile(`(?i)((?:password|passwd|token|api[_-]?key)(?:=|\\?": ?)\\?"?)[^\s"\\,]+`),
}

// mask matches the zero bytes with which the scrubber overwrites secrets.
var mask = regexp.MustCompile(`\x00+`)

// withoutQuotations masks each line by itself, because a quotation may extend to the end of a message.
func withoutQuotations(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = redact.Quotations(line)
	}
	return strings.Join(lines, "\n")
}

// scrubber returns a function that removes the secrets and anything else that looks like a credential.
func (s secrets) scrubber() func(string) string {
	var pairs []string
	// Replace the longest secrets first, because one secret may be a prefix of another.
	for _, value := range slices.SortedFunc(maps.Keys(s), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
		pairs = append(pairs, value, strings.Repeat("\x00", len(value)))
	}
	known := strings.NewReplacer(pairs...)
	return func(text string) string {
		text = withoutQuotations(text) // a log may have the lines of an earlier release
		// Search for the patterns in the original text, not in the masked copy. If a known secret is a word such as
		// "password", masking removes the very keyword that a pattern looks for.
		masked := []byte(known.Replace(text))
		for _, pattern := range credentials {
			for _, match := range pattern.FindAllStringSubmatchIndex(text, -1) {
				clear(masked[match[3]:match[1]])
			}
		}
		return string(mask.ReplaceAllLiteral(masked, []byte(redacted)))
	}
}
