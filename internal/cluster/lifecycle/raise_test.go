package lifecycle

import (
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/config"
)

func TestFailedStartReportsAVersionThatStaysRaised(t *testing.T) {
	var before, after config.Cluster
	before.Kubernetes.Version, after.Kubernetes.Version = "1.34", "1.35"
	if raised, same := notReverted(before, after), notReverted(before, before); !strings.Contains(raised, "1.35") || same != "" {
		t.Errorf("raised: %q; unchanged: %q", raised, same)
	}
}
