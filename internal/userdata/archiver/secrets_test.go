package archiver

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
)

func TestEverythingThatABackupCanHaveIsClassified(t *testing.T) {
	var entries, flags int
	for _, e := range layout.Entries() {
		if !e.Has(layout.Saved | layout.Rebuilt) {
			continue
		}
		entries++
		if s := entrySecrecy[e.Patterns]; s == 0 || s != opensNothing && !e.Has(layout.Saved) {
			t.Errorf("backups have %q: add it to entrySecrecy, and make Secrets examine it", e.Patterns)
		}
	}
	for _, s := range settings.All() {
		if !s.NamesFile() && !settings.Secret.Has(s.Name) {
			continue
		}
		flags++
		if class := settingSecrecy[s.Name]; class == 0 || class == opensNothing && settings.Shared(s.Name) {
			t.Errorf("--%s can hold credentials: classify it in settingSecrecy; the state has the values of shared settings", s.Name)
		}
	}
	if entries != len(entrySecrecy) || flags != len(settingSecrecy) {
		t.Errorf("the tables have %d entries and %d settings, want %d and %d", len(entrySecrecy), len(settingSecrecy), entries, flags)
	}
}

func TestSecretsAreTheFilesThatOpenSomethingElse(t *testing.T) {
	const privateKey = "-----BEGIN EC PRIVATE KEY-----\n"
	const encryption = `{"resources": [{"providers": [{"secretbox": {"keys": [{"name": "one", "secret": "AAAA"}]}}]}]}`
	for _, c := range []struct {
		file, flag, text string
		isSecret         bool
	}{
		{"s3.yaml", "", "endpoint: x", true},
		{"bucket", "s3-config", "endpoint: x", true},
		{"encryption.yaml", "", encryption, true},
		{"keys", "encryption-provider-config", encryption, true},
		{"encryption.yaml", "", "resources: [{providers: [{kms: {name: vault}}, {identity: {}}]}]", false},
		{"registries.yaml", "", "\ufeffregistries:\r\n  a: {username: u, Password: 1234}\r\n", true},
		{"registries.yaml", "", "registries: {a: {headers: {X-Auth: b}}}", true},
		{"registries.yaml", "", "configs: {a: {auth: {identity_token: b}}}", true},
		{"registries.yaml", "", `registries: {a: {mirrors: ["http://b:5000"], password: ""}}`, false},
		{"registries.yaml", "", "password: *invalid", true},
		{"proxy.yaml", "", "httpsProxy: http://u:p@proxy:3128", true},
		{"proxy.yaml", "", "httpsProxy: u:p@proxy:3128", true},
		{"proxy.yaml", "", "httpsProxy: http://proxy:3128", false},
		{"config.json", "", `{"auths": {"a": {"auth": "dTpw"}}}`, true},
		{".dockercfg", "", `{"a": {"auth": "dTpw"}}`, true},
		{"kubelet.yaml", "", "authorization: {mode: Webhook}\nmaxPods: 5", false},
		{"node", "config", "---\n---\nstaticPodURLHeader: {Authorization: [a]}", true},
		{"credential-providers.yaml", "", "providers: [{env: [{name: AWS_SECRET_ACCESS_KEY, value: a}]}]", true},
		{"credential-providers.yaml", "", "providers: [{name: ecr, env: [{name: AWS_PROFILE, value: a}]}]", true},
		{"credential-providers/plugin", "", "#!/bin/sh\nTOKEN=abc exec helper", true},
		{"credential-providers/plugin", "", "\x7fELF ", true},
		{"credential-providers/plugin", "", `echo '{"auth": {"a": {"username": "u", "password": "p"}}}'`, true},
		{"credential-providers/plugin", "", "curl -u a:b --cacert - <<END\n-----BEGIN CERTIFICATE-----", true},
		{"database.yaml", "", "dsn: host=a user=b pwd=c", true},
		{"database.yaml", "", "", false},
		{"certs/a/client.der", "", "\x30\x77", true},
		{"key.pem", "", "\x30\x77", true},
		{"both.pem", "", "-----BEGIN CERTIFICATE-----\n" + privateKey, true},
		{"registries.yaml", "", "registries:\n  a:\n    # password: earlier\n", true},
		{"registries.yaml", "", `registries: {a: {mirrors: ["https://b/?sig=c"]}}`, true},
		{"seccomp/a.json", "", "{\n\t\"syscalls\": [{\"names\": [\"memfd_secret\"]}]\n}", false},
		{"scheduler", "scheduler-config", "extenders: [{tlsConfig: {keyData: AAAA}}]", true},
		{"scheduler", "scheduler-config", "profiles: []", false},
		{"webhook", "audit-webhook-config-file", "clusters: [{cluster: {server: https://a/hooks/b}}]", true},
		{"webhook", "audit-webhook-config-file", "users: [{user: {client-key-data: AAAA}}]", true},
		{"client.key", "", "binary", true},
		{"certs/a/client.pem", "", privateKey, true},
		{"ca.crt", "", "-----BEGIN CERTIFICATE-----\n", false},
		{"pki/ca.key", "", privateKey, false},
		{"notes.txt", "", privateKey, false},
		{"etcd.pem", "etcd-keyfile", privateKey, false},
	} {
		l := layout.Layout{Data: t.TempDir()}
		file, flags := filepath.Join(l.Data, c.file), settings.Values{}
		if c.flag != "" {
			file = filepath.Join(t.TempDir(), c.file)
			flags[c.flag] = []string{file}
		}
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}

		if got, err := Secrets(l, flags); err != nil || slices.Equal(got, []string{file}) != c.isSecret {
			t.Errorf("%s with %q: got %q, %v; want it named: %v", c.file, c.text, got, err, c.isSecret)
		}
	}
}
