package lifecycle

import (
	"testing"

	"github.com/proa-project/proa/internal/config/settings"
)

// `proa up` cannot restart a foreground server, so it reports the flags that have no effect.
func TestFlagsThatARunningServerDoesNotHave(t *testing.T) {
	running := []string{"proa", "server", "--data-dir", "/data", "--max-pods=50", "--node-labels=a=b", "--node-name", "one"}
	for want, flags := range map[string]settings.Values{
		"":                        {"max-pods": {"50"}, "node-name": {"one"}},
		"--max-pods=60":           {"max-pods": {"60"}},
		"--node-labels=a=b,c=d":   {"node-labels": {"a=b", "c=d"}},
		"--manifest-url=(hidden)": {"manifest-url": {"http://u:s3cret@127.0.0.1"}},
	} {
		if got := unusedFlags(running, flags).String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := unusedFlags(nil, flags); len(got) > 0 {
			t.Errorf("got %q for a server whose arguments are unknown", got)
		}
	}
}
