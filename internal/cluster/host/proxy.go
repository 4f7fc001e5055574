package host

import (
	"cmp"
	"errors"
	"os"
	"strings"

	"github.com/proa-project/proa/internal/network/podnet"
)

// ExemptFromProxy adds the service and pod addresses to NO_PROXY, because an HTTPS_PROXY cannot reach them, for example
// for webhooks. It must run before the process's first HTTP request, when Go reads these variables.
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
