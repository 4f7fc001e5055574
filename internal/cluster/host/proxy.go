package host

import (
	"cmp"
	"errors"
	"os"
	"strings"

	"github.com/proa-project/proa/internal/network/podnet"
)

// ExemptFromProxy keeps requests to services and pods, such as those to webhooks, off the
// proxy that HTTPS_PROXY names: it can't reach them. Go reads these variables at the first
// request of a process.
func ExemptFromProxy(ranges podnet.Ranges) error {
	exempt := []string{".svc", ".cluster.local"}
	for _, r := range ranges.All() {
		exempt = append(exempt, r.String())
	}
	if given := cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy")); given != "" {
		exempt = append([]string{given}, exempt...)
	}
	all := strings.Join(exempt, ",")
	return errors.Join(os.Setenv("NO_PROXY", all), os.Setenv("no_proxy", all))
}
