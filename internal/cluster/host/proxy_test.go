package host

import (
	"net/netip"
	"os"
	"testing"

	"github.com/proa-project/proa/internal/network/podnet"
)

func TestServicesAreExemptFromTheProxy(t *testing.T) {
	t.Setenv("NO_PROXY", "")
	t.Setenv("no_proxy", "intranet.example")
	ranges := podnet.Ranges{Cluster: netip.MustParsePrefix("10.42.0.0/16"), Service: netip.MustParsePrefix("10.43.0.0/16")}
	if err := ExemptFromProxy(ranges); err != nil {
		t.Fatal(err)
	}
	const want = "intranet.example,.svc,.cluster.local,10.42.0.0/16,10.43.0.0/16"
	for _, name := range []string{"NO_PROXY", "no_proxy"} {
		if got := os.Getenv(name); got != want {
			t.Errorf("%s=%s, want %s", name, got, want)
		}
	}
}
