package host

import (
	"net/url"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/httpproxy"
)

// privateRanges are the addresses that nodes usually have, and those of cloud metadata services.
var privateRanges = []string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "fc00::/7"}

// SetUpProxy returns the source of the proxy setting for image pulls, and exports the current setting for all other
// requests of this process. It must run before the first HTTP request, because Go reads the proxy variables only once.
//
// A proxy cannot reach Services and pods, so they bypass it. Requests other than pulls also bypass it for private
// addresses and the known servers, because etcd and the API clients would otherwise send traffic between nodes through it.
func SetUpProxy(c config.Config, cluster config.Cluster) (httpproxy.Source, error) {
	source := httpproxy.Source{
		Path: httpproxy.Path(c.NodeFiles().Data), Inherited: httpproxy.Settings{}.WithEnvironment(), Exempt: []string{".svc", ".cluster.local"},
	}
	for _, r := range cluster.Ranges.All() {
		source.Exempt = append(source.Exempt, r.String())
	}
	settings, err := source.Effective()
	if err != nil || !settings.Enabled() && !source.Inherited.Enabled() {
		return source, err
	}
	settings = settings.Exempt(privateRanges...).Exempt(cluster.Node)
	for _, server := range []string{c.Join.Server, cluster.Server, cluster.Joined} {
		if u, err := url.Parse(server); err == nil {
			settings = settings.Exempt(u.Hostname())
		}
	}
	return source, settings.Export()
}
