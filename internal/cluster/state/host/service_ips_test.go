package host

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/cidrs"
)

func TestACopyFindsItsTemplatesServicesInItsOwnRange(t *testing.T) {
	c := config.Cluster{
		Ranges:       cidrs.Ranges{Service: netip.MustParsePrefix("10.47.0.0/16")},
		FormerRanges: []netip.Prefix{netip.MustParsePrefix("10.43.0.0/16"), netip.MustParsePrefix("10.45.0.0/16")},
	}
	got := CurrentServiceIPs(c, []string{"10.43.0.10", "10.45.1.53", "10.47.0.11", "169.254.20.10", "fd00::a"})
	if want := []string{"10.47.0.10", "10.47.1.53", "10.47.0.11", "169.254.20.10", "fd00::a"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
