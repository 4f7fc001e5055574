package plan

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/config/settings"
)

func parse(flags string) settings.Values {
	values := settings.Values{}
	for word := range strings.FieldsSeq(flags) {
		name, value, _ := strings.Cut(strings.TrimPrefix(word, "--"), "=")
		values[name] = []string{cmp.Or(value, "true")}
	}
	return values
}

func TestPlacementFollowsSettingsAndFacts(t *testing.T) {
	var (
		root       = Facts{Linux: true, Root: true, Privileged: true, Daemon: true}
		job        = Facts{Linux: true, Root: true, Daemon: true}
		user       = Facts{Linux: true, Rootless: true, Daemon: true}
		dockerUser = Facts{Linux: true, Daemon: true}
		entered    = Facts{Linux: true, Root: true, Privileged: true, InUserNamespace: true}
	)
	for _, test := range []struct {
		facts  Facts
		flags  string
		want   Placement
		reason string
	}{
		{Facts{}, "", Container, ""},
		{root, "--ephemeral", Host, ""},
		{root, "--isolated --ephemeral", Namespaces, ""},
		{root, "--from=dev --nodes=3", Namespaces, ""},
		{root, "--driver=podman", Container, ""},
		{user, "--ephemeral", UserNamespace, ""},
		{entered, "--isolated", UserNamespace, ""},
		{dockerUser, "", UserNamespace, ""},
		{dockerUser, "--ephemeral", Container, ""},
		{dockerUser, "--ephemeral --driver=host", UserNamespace, ""},
		{job, "--ephemeral", Container, ""},
		{job, "--ephemeral --api-only", Host, ""},

		{job, "", Host, "CAP_SYS_ADMIN"},
		{dockerUser, "--ephemeral --from=dev", UserNamespace, "sudo"},
		{root, "--api-only", Host, "requires --ephemeral"},
		{root, "--ephemeral --api-only --nodes=2", Host, "local nodes"},
		{root, "--from=dev --etcd-servers=https://192.0.2.1", Namespaces, "embedded etcd"},
		{root, "--from=dev --cni-conf-dir=/etc/cni", Namespaces, "built-in"},
		{root, "--nodes=2 --container-runtime-endpoint=/run/cri", Host, "built-in"},
		{root, "--system-pods=dns --container-runtime-endpoint=unix:///run/cri.sock", Host, "needs the built-in runtime"},
		{root, "--api-names=example.test", Host, "needs --isolated"},
		{Facts{Linux: true, Root: true, Privileged: true, SharedNames: true}, "--api-names=example.test", Host, ""},
		{root, "--api-address=192.0.2.1", Host, "needs --isolated"},
		{root, "--bind-address=192.0.2.1", Host, ""},
		{root, "--floating-ip=192.0.2.100", Host, ""},
		{root, "--floating-ip=192.0.2.100 --node-ip=192.0.2.100", Host, "the host's own address"},
		{root, "--floating-ip=192.0.2.100 --ephemeral", Host, "--floating-ip applies"},
		{root, "--floating-ip=192.0.2.100 --isolated", Namespaces, "--floating-ip applies"},
		{root, "--floating-ip=192.0.2.100 --from=base", Namespaces, "--floating-ip applies"},
		{user, "--floating-ip=2001:db8::100", UserNamespace, "--floating-ip applies"},
		{root, "--routed-interfaces=eth1", Host, ""},
		{user, "--routed-interfaces=eth1", UserNamespace, "port mapping"},
		{root, "--bind-address=192.0.2.1 --nodes=2", Host, "local nodes cannot reach"},
		{user, "--bind-address=192.0.2.1", UserNamespace, "--api-address"},
		{user, "--isolated --api-address=192.0.2.1", UserNamespace, "127.0.0.1 or 0.0.0.0"},
		{user, "--ephemeral --load-balancers=public", UserNamespace, "port mapping"},
	} {
		p, err := Way{Facts: test.facts}.Plan(parse(test.flags))
		if p.Placement != test.want || (err == nil) != (test.reason == "") || !strings.Contains(fmt.Sprint(err), test.reason) {
			t.Errorf("%q on %+v: got %s, %v; want %s, %q", test.flags, test.facts, p.Placement, err, test.want, test.reason)
		}
	}
}

func TestExistingClusterKeepsItsPlacement(t *testing.T) {
	for existing, want := range map[Existing]Placement{{}: Host, {Isolated: true}: Namespaces, {Copy: true}: Namespaces} {
		r := Request{Settings: settings.Settings{Isolated: want == Host}, Existing: &existing}
		if p, err := Make(r, Ways()[0].Facts); err != nil || p.Placement != want {
			t.Errorf("%+v: got %s, %v; want %s", existing, p.Placement, err, want)
		}
	}
}

var update = flag.Bool("update", false, "rewrite the manual's comparison")

func comparison() string {
	text := "| with |"
	for _, w := range Ways() {
		text += fmt.Sprintf(" %s |", w.Placement)
	}
	text += "\n|---|" + strings.Repeat("---|", len(Ways()))

	var reasons []string
	for _, flags := range []string{
		"--nodes=3", "--ephemeral", "--ephemeral --api-only", "--from=dev", "--load-balancers=public", "--cni-conf-dir=/etc/cni/net.d",
	} {
		text += "\n| `" + flags + "` |"
		for _, w := range Ways() {
			switch p, err := w.Plan(parse(flags)); {
			case err != nil:
				if !slices.Contains(reasons, err.Error()) {
					reasons = append(reasons, err.Error())
				}
				text += fmt.Sprintf(" no (%d) |", slices.Index(reasons, err.Error())+1)
			case p.Placement != w.Placement:
				text += fmt.Sprintf(" moves to %s |", p.Placement)
			default:
				text += " yes |"
			}
		}
	}

	text += "\n\n"
	for i, reason := range reasons {
		text += fmt.Sprintf("%d. %s\n", i+1, reason)
	}
	return text
}

func TestManualIsUpToDate(t *testing.T) {
	const path = "../../../docs/internals/placements.md"
	part := regexp.MustCompile(`(?m)^\| with \|.*\n(\|.*\n)*\n(\d+\. .*\n)*`)
	text, err := os.ReadFile(path)
	if err == nil && *update {
		text = part.ReplaceAllLiteral(text, []byte(comparison()))
		err = os.WriteFile(path, text, 0o644)
	}
	if err != nil || string(part.Find(text)) != comparison() {
		t.Errorf("%s is out of date (%v): run `go generate ./internal/config/plan`", path, err)
	}
}
