package lifecycle

import (
	"slices"
	"testing"
)

// A server that runs already doesn't take other flags: `proa up` has to say which.
func TestFlagsThatARunningServerDoesNotHave(t *testing.T) {
	running := []string{"proa", "server", "--data-dir", "/data", "--max-pods=50", "--node-labels=a=b", "--node-name", "one"}
	for name, test := range map[string]struct {
		running, args, want []string
	}{
		"the same flags":        {running, []string{"server", "--data-dir", "/data", "--max-pods=50"}, nil},
		"a value apart":         {running, []string{"server", "--data-dir", "/data", "--node-name=one"}, nil},
		"no flags":              {running, []string{"server", "--data-dir", "/data"}, nil},
		"another value":         {running, []string{"server", "--data-dir", "/data", "--max-pods=60"}, []string{"--max-pods=60"}},
		"one more":              {running, []string{"server", "--data-dir", "/data", "--node-labels=a=b", "--node-labels=c=d"}, []string{"--node-labels=c=d"}},
		"the port it remembers": {running, []string{"server", "--data-dir", "/data", "--api-port=7000"}, nil},
		"unknown arguments":     {nil, []string{"server", "--data-dir", "/data", "--max-pods=60"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			if got := unusedFlags(test.running, test.args); !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
