package cli

import (
	"fmt"
	"strings"

	"github.com/proa-project/proa/internal/cluster/state/control"
)

var scopeTexts = map[string]string{
	"private": "private: other hosts cannot reach LoadBalancer Services (see --load-balancers)",
	"public":  "public: other hosts can reach LoadBalancer Services (see --load-balancers)",
}

// exposureLines returns the lines of the status that describe what other hosts can reach.
func exposureLines(s control.Status) [][2]string {
	scope, routed := scopeTexts[s.LoadBalancers], ""
	if names := strings.Join(s.RoutedInterfaces, ", "); names != "" {
		routed = "hosts behind " + names + " can reach pods and Services with a route (see --routed-interfaces)"
		if s.LoadBalancers == "private" {
			scope = "private: only hosts behind " + names + " can reach LoadBalancer Services (see --load-balancers)"
		}
	}

	lines := [][2]string{{"balancers", scope}, {"routed", routed}, {"firewalls", s.HostFirewalls}}
	for _, p := range s.Exposed {
		lines = append(lines, portLine(p))
	}
	for _, port := range s.Metrics {
		lines = append(lines, [2]string{"metrics", port})
	}
	return append(lines, [2]string{"warning", s.ExposureWarning})
}

func portLine(p control.ExposedPort) [2]string {
	text := fmt.Sprintf("%s (%s)", p, p.Purpose)
	if p.Firewall == "" {
		if p.Reason != "" {
			text += ", but the firewall may block it: " + p.Reason
		}
		return [2]string{"exposed", text}
	}

	text += " by the firewall (" + p.Firewall + ")"
	if p.Reason != "" {
		text += ", because " + p.Reason
	}
	if p.Remedy != "" {
		text += "; to open it, run `sudo " + strings.ReplaceAll(p.Remedy, " && ", " && sudo ") + "`"
	}
	return [2]string{"blocked", text}
}
