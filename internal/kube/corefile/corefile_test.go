package corefile

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestErrorsNameTheLineAndTheKey(t *testing.T) {
	in := func(plugins string) string { return ".:53 {\n" + plugins + "\n}" }
	for _, c := range [][2]string{
		{"# nothing", "no server block"},
		{". {\nlog", `line 1: ".": the closing brace`},
		{in("}"), `line 3: unexpected "}"`},
		{in("a { b { c } }"), `line 2: unexpected "{"`},
		{in(`log . "open`), "line 2: unexpected"},
		{in("log") + "\n" + in("log"), "already has a server block"},
		{in("log") + "\nimport /etc/*.server", `line 4: "import"`},
		{"import x\n" + in("log"), `line 1: "import"`},
		{"(snippet) {\n}", "no server block"},
		{".:5353 {\n}", "port 53"},
		{"tls://. {\n}", "port 53"},
		{in("log\nautopath @kubernetes"), `line 3: "autopath": the plugin is not supported`},
		{in("\x1b[2J"), `"\x1b[2J"`},
		{in("hosts\nhosts"), `line 3: "hosts": can only be used once`},
		{in("hosts /var/hosts"), `"/var/hosts"`},
		{in("hosts {\n10.0.0.256 a\n}"), `line 3: "10.0.0.256"`},
		{in("forward ."), `"forward": wrong number`},
		{in("forward . /var/resolv.conf"), `"/var/resolv.conf"`},
		{in("forward . {$SERVER}"), "environment variables"},
		{in("forward . 192.0.2.1 {\nnext NXDOMAIN\n}"), `line 3: "next"`},
		{in("kubernetes cluster.local {\npods verified\n}"), `line 3: "pods": "verified"`},
		{in("kubernetes in-addr.arpa"), "cluster domain"},
		{in("prometheus :9253"), `"prometheus": ":9253"`},
		{in("health :81"), `"health": ":81"`},
		{in("errors errors.log"), `"errors.log"`},
		{in("reload often"), `"often"`},
		{in("forward . tls://192.0.2.1 { tls /etc/coredns/missing }"), `"tls": "/etc/coredns/missing"`},
		{in("forward . tls://192.0.2.1%a { tls_servername b }"), "cannot be combined"},
		{in("hosts { fallthrough_unsupported }"), "requires fallthrough"},
		{"corp {\n}\nCorp {\n}", `"corp." already has a server block`},
		{in("cache -1"), `"cache": "-1"`},
		{in("cache {\nserve_stale\n}"), `"serve_stale"`},
		{in("loadbalance weighted w"), `"weighted w"`},
		{in("log . {/forward/upstream}"), "{/forward/upstream}"},
		{in("rewrite edns0 subnet set 24 56"), `"edns0"`},
		{in("rewrite name regex (a) {2}"), "no group {2}"},
		{in(strings.Repeat("rewrite name regex (?:aaaaaaaaaa){1000} a\n", 10)), `"rewrite": the regular expressions are too large`},
		{in("rewrite name regex ( a"), "regular expression"},
		{in("rewrite name suffix a b answer"), `"answer"`},
		{in("rewrite ttl a 9-3"), `"3"`},
	} {
		if _, err := Parse(map[string]string{Key: c[0]}); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%q: got %v, want %s", c[0], err, c[1])
		}
	}
}

func TestLineEndingsAndCommentsDoNotMatter(t *testing.T) {
	data := Default("cluster.local")
	want, err := Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	for _, ending := range []string{"\r\n", " # { \"\n\n"} {
		got, err := Parse(map[string]string{Key: "\ufeff" + strings.ReplaceAll(data[Key], "\n", ending)})
		if err != nil {
			t.Fatal(err)
		}
		copy(got[0].Unused, want[0].Unused) // blank lines change their line numbers
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v", ending, got)
		}
	}
}

func TestKeysWithoutEffectAreNamed(t *testing.T) {
	in := func(plugin string) string { return ". {\nkubernetes cluster.local\n\n" + plugin + "\n}" }
	for text, want := range map[string]string{
		Default("cluster.local")[Key]:                                         "health (line 3); ready (line 6); prometheus (line 12); loop (line 20)",
		in("forward . 192.0.2.1 { prefer_udp }"):                              "",
		in("forward . 192.0.2.1 { expire 1s\nmax_fails 1\nhealth_check 1s }"): "expire (line 4); health_check (line 6)",
		in("cache { prefetch 1\ndenial 9 }"):                                  "prefetch (line 4); the capacity of denial (line 5)",
		in("hosts /etc/coredns/typo"):                                         `the missing or empty file "/etc/coredns/typo" (line 4)`,
		in("}\nCorp FD00::/8 {"):                                              "",
	} {
		blocks, err := Parse(map[string]string{Key: text})
		if err != nil {
			t.Fatal(err)
		}
		if _, got, _ := strings.Cut(strings.Join(Warnings(blocks), ""), "except for: "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestCIDRsAreReverseZones(t *testing.T) {
	got, err := parseZones([]string{"10.2.0.0/15:53", "fd00::/8", "0.0.0.0/0"}, nil)
	if want := (Zones{"2.10.in-addr.arpa.", "3.10.in-addr.arpa.", "d.f.ip6.arpa.", "in-addr.arpa."}); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

// FuzzParse checks that nothing panics. Its seeds are a Corefile with each run of up to three words left out.
func FuzzParse(f *testing.F) {
	words := strings.Split(Default("cluster.local")[Key]+`a { rewrite stop name regex (.*) {1}.b answer name (.*) {1} }
		b { rewrite ttl a 1-2 } c { rewrite type A MX } d { log . "{name}" { class all } } e { hosts f e { ::1 e } cache { denial 1 2 3 } }
		(s) { log } f { import s } import x*`, " ")
	words = slices.DeleteFunc(words, func(w string) bool { return w == "" })
	for i := range words {
		for j := i + 1; j <= min(i+3, len(words)); j++ {
			f.Add(strings.Join(slices.Concat(words[:i], words[j:]), " "))
		}
	}
	f.Add(`import "`)
	f.Add(". {\n}\nimport */a")
	f.Fuzz(func(t *testing.T, text string) {
		data := map[string]string{Key: text}
		without, err := Parse(data)
		with, errWith := Parse(Files(data, map[string]string{"a": "a.test {\n}"}))
		if !RefersToCustom(data) && ((err == nil) != (errWith == nil) || len(with) != len(without)) {
			t.Errorf("%q depends on the custom files", text)
		}
	})
}

func TestSubstitutionsCannotGrowANameWithoutBound(t *testing.T) {
	name, s := "a.", Substitution{Kind: "substring", From: "a.", To: strings.Repeat("a.", 100)}
	for range 3 {
		name, _ = s.Apply(name)
	}
	if len(name) > 20000 {
		t.Errorf("the name has %d bytes, want it to stop growing", len(name))
	}
}
