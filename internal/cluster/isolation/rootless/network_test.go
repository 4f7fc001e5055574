package rootless

import (
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/sys/hosttest"
)

func TestPastaLeavesOutTheNodePortsOfPortMappings(t *testing.T) {
	hosttest.NeedProgram(t, "pasta")
	c := Config{APIPort: 6443, Mapped: map[string][]int{"tcp": {30080, 8080, 30000, 30080}, "udp": {53, 32767}}}
	c.Mapped = c.mappedNodePorts()

	const want = "--tcp-ports 6443,30000-32767,~30000,~30080 --udp-ports 30000-32767,~32767 "
	if got := strings.Join(c.pastaArguments("pid"), " "); !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want it to start with %q", got, want)
	}
}
