package config

import (
	"errors"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/proa-project/proa/internal/network/podnet"
)

// IsIsolated reports whether the cluster was created with --isolated, or is about to be.
func (c Config) IsIsolated() bool {
	if existing := PeekCluster(c.Layout); existing.Node != "" {
		return existing.Isolated
	}
	return c.Isolated
}

// CheckIsolation rejects settings that need the host's network in an isolated cluster, and vice versa.
func (c Config) CheckIsolation() error {
	switch {
	case !c.IsIsolated() && c.APIAddress.IsValid():
		return errors.New("--api-address needs --isolated: other clusters listen on all addresses of the host")
	case !c.IsIsolated() && len(c.APINames) > 0: // a host could join under one of these names, and get a certificate for it
		return errors.New("--api-names needs --isolated: for other clusters, `proa kubeconfig --server` works with any name")
	case c.IsIsolated() && (c.APIOnly || RuntimeSocket(c.CRISocket) != "" || filepath.IsAbs(c.CNI.ConfDir)):
		return errors.New("an isolated cluster uses the built-in runtime and network: leave out --api-only, --container-runtime-endpoint and --cni-conf-dir")
	}
	return nil
}

// APIAddresses returns the host's addresses at which the API server of an isolated cluster listens.
func (c Config) APIAddresses() []string {
	const loopback = "127.0.0.1"
	switch a := c.APIAddress; {
	case a.IsUnspecified():
		return []string{a.String()}
	case a.IsValid() && a.String() != loopback:
		return []string{loopback, a.String()}
	}
	return []string{loopback}
}

// CertifiedNames returns the names and addresses that the settings add to the API server's certificate.
func (c Config) CertifiedNames() []string {
	if c.APIAddress.IsValid() {
		return append([]string{c.APIAddress.WithZone("").String()}, c.APINames...)
	}
	return c.APINames
}

// customaryPods are the pod CIDRs that manifests for test clusters tend to assume.
var customaryPods = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:10:244::/56")}

// initialPods returns the pod CIDRs of a new cluster, or nil for any free ones. An isolated cluster prefers customaryPods.
func initialPods(want Config, others []podnet.Ranges) (pods []netip.Prefix) {
	if !want.Isolated || len(want.ClusterCIDRs) > 0 {
		return want.ClusterCIDRs
	}
	used := slices.Clone(want.ServiceCIDRs)
	for _, services := range want.ServiceCIDRs {
		pods = append(pods, podnet.InFamily(customaryPods, services.Addr()))
	}
	if pods == nil {
		pods = customaryPods[:1]
	}
	for _, other := range others {
		used = append(used, other.All()...)
	}
	if slices.ContainsFunc(pods, func(p netip.Prefix) bool { return slices.ContainsFunc(used, p.Overlaps) }) {
		return nil
	}
	return pods
}
