package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/config/settings"
)

func TestARejoiningServerAcceptsEverySavedFlag(t *testing.T) {
	for _, name := range []string{"join", "agent"} {
		cmd := parsedCommand(t, name)
		for _, f := range settings.All() {
			if settings.Saved.Has(f.Name) && cmd.Flag(f.Name) == nil {
				t.Errorf("proa %s drops the saved --%s", name, f.Name)
			}
		}
	}
}

func TestTokenCreateWarnsIfNoHostCanJoin(t *testing.T) {
	for want, p := range map[string]plan.Plan{
		"On the other host, as root, within 1h:": {Placement: plan.Host},
		"cannot join an isolated cluster":        {Placement: plan.Namespaces, Isolated: true},
		"cannot join a copied cluster":           {Placement: plan.Namespaces, Origin: plan.Template},
		"cannot join a rootless cluster":         {Placement: plan.UserNamespace},
	} {
		if got := joinNotice(p, time.Hour); !strings.Contains(got, want) {
			t.Errorf("%+v: got %q, want %q", p, got, want)
		}
	}
}
