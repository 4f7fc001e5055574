package persist

import (
	"os"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/config/layout"
)

func TestRegistriesNeverReplaceTheUsersFile(t *testing.T) {
	text := RegistriesFile("{example.test: {password: 0123}}")
	if !strings.HasSuffix(string(text), "example.test: {password: 0123}\n") {
		t.Fatalf("%s", text)
	}
	l := layout.Layout{Data: t.TempDir()}
	expect := func(text []byte, succeeds bool, want string) {
		t.Helper()
		_, err := ReplaceRegistries(l, text)
		if got, _ := os.ReadFile(l.Registries()); (err == nil) != succeeds || string(got) != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
	expect(text, true, string(text))
	expect(nil, true, "")
	if err := os.WriteFile(l.Registries(), []byte("mirrors: {}"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(text, false, "mirrors: {}")
	expect(nil, true, "mirrors: {}")
	const same = "registries:\n  example.test:\n    password: 0123 # mine\n"
	if err := os.WriteFile(l.Registries(), []byte(same), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(text, true, same)
	expect(RegistriesFile("{example.test: {}}"), true, same)
}
