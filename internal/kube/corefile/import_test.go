package corefile

import (
	"reflect"
	"strings"
	"testing"
)

func TestRefersToCustom(t *testing.T) {
	for text, want := range map[string]bool{
		Default("cluster.local")[Key]: false, "# import custom/*.server": false, "import *": false, "import custom": false,
		"import custom/../a": false, "import customer/a": false, `a " b`: false, `import "`: false,
		"import custom/*.server": true, `import "/etc/coredns/custom/a"`: true, "import */a": true, "import ./c?stom//a": true,
		". {\r\nhosts /etc/coredns/custom/hosts\r\n}": true, ". {\nforward . tls://192.0.2.1 {\ntls /etc/coredns/custom/ca\n}\n}": true,
	} {
		for _, data := range []map[string]string{{Key: text}, {Key: "import part", "part": text}} {
			if got := RefersToCustom(data); got != want {
				t.Errorf("%q: got %t", data, got)
			}
		}
		if RefersToCustom(map[string]string{Key: ". {\n}", "unused": text}) {
			t.Errorf("%q counts in a key that is not imported", text)
		}
	}
}

func TestImportsEqualTheirText(t *testing.T) {
	want, err := Parse(map[string]string{Key: ". {\nerrors\nhosts {\n192.0.2.1 a\n}\n}\na.test {\nerrors\n}\nb.test {\nlog\n}"})
	if err != nil {
		t.Fatal(err)
	}
	files := Files(
		map[string]string{"errors.conf": "errors", "entries": "192.0.2.1 a # no newline", "snippets": "(e)\n{ errors }"},
		map[string]string{
			"b.server": "\ufeffb.test {\r\nimport log.part\r\n}\r\n", "a.server": "a.test {\nimport ../errors.conf\n}", "log.part": "log",
			"x.override": "hosts {\nimport /etc/coredns/entries\n}", "empty.override": "",
		})
	for _, text := range []string{
		". {\nerrors\nimport /etc/coredns/custom/*.override\n}\nimport custom/*.server",
		"import snippets\n. {\nimport e\nimport custom/?.override\nimport none*\n}\nimport \"custom/a.server\"\nimport custom/b.server\n",
		"(e) {\nerrors\n}\n(all) {\n. {\nimport e\nhosts {\n192.0.2.1 a\n}\n}\n}\nimport all\nimport custom/*.server",
	} {
		files[Key] = text
		if got, err := Parse(files); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v", text, got, err)
		}
	}
}

func TestInvalidImports(t *testing.T) {
	files := Files(map[string]string{"big": "#" + strings.Repeat("x", maxSize/2)}, map[string]string{"bad": "\nwhoami", "loop": "import loop"})
	for text, want := range map[string]string{
		"import /etc/passwd":                      `line 1: "import": "/etc/passwd" is not supported`,
		"import ../../etc/*":                      "is not supported",
		"import {$HOME}*":                         "is not supported",
		"import missing":                          "neither a snippet nor a key",
		"import s\n(s) {\n}":                      "neither a snippet nor a key",
		"import a b":                              "wrong number",
		"import":                                  "wrong number",
		"import */*":                              "only one *",
		". {\nimport custom/bad\n}":               `custom/bad, line 2: "whoami"`,
		"import custom/loop":                      "nested more than",
		"(s) {\nimport s\n}\nimport s":            "nested more than",
		"import big\nimport big":                  "larger than 1 MiB",
		strings.Repeat("import x*\n", 1000):       "more than 256 imports",
		"(s) {\n}\n(s) {\n}":                      `line 3: "(s)": the snippet is already defined`,
		"(s) {\nlog":                              "closing brace",
		"(s)":                                     "with braces",
		"(s) {\nlog {$A}\n}\n. {\nimport s\n}":    "environment variables",
		". {\nhosts /etc/coredns/custom/bad\n}\n": `"whoami" in`,
	} {
		files[Key] = text
		if _, err := Parse(files); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: got %v, want %s", text, err, want)
		}
	}
}
