package envtest

import (
	"testing"

	"github.com/proa-project/proa/internal/config/kubeversion"
)

func TestScriptsKeepTheirVersionAfterAnUpgrade(t *testing.T) {
	latest := kubeversion.Latest.String()
	for _, given := range []string{"", latest} {
		if flags, err := serverFlags(kubeversion.Selection{Version: given}); err != nil || flags != " --kubernetes-version="+latest {
			t.Errorf("version %q: got %q, %v", given, flags, err)
		}
	}
}
