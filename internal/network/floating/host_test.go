package floating

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/config/layout"
)

func TestTheAddressOfANodeThatIsOffIsRejected(t *testing.T) {
	err := Check(t.Context(), layout.Layout{Run: t.TempDir()}, "cluster", address, netip.Addr{}, map[netip.Addr]string{address: "worker"})
	if err == nil || !strings.Contains(err.Error(), "the node worker already uses it") {
		t.Errorf("got %v, want an error that names the node", err)
	}
}
