package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// networkRounds has what each round measured. A route that was not measured has none.
type networkRounds struct {
	Proa      []float64 `json:"proa"`
	KubeProxy []float64 `json:"kubeProxy,omitempty"`
	Host      []float64 `json:"host,omitempty"`
}

func compared(name, unit string, rounds [routeCount][]float64) Figure {
	return Figure{
		Name: name, Unit: unit, Value: quantile(rounds[byProa], 0.5),
		Network: &networkRounds{Proa: rounds[byProa], KubeProxy: rounds[byKubeProxy], Host: rounds[byHost]},
	}
}

// within sets a goal that the figure must not exceed.
func (f Figure) within(goal float64) Figure {
	f.Goal, f.Below = goal, true
	return f
}

var networkColumns = []string{"proa", "kube-proxy", "the node alone", "proa ÷ kube-proxy", "proa ÷ the node alone"}

// networkCells returns the medians with the lowest and the highest round, and the ratios of the medians.
func (f Figure) networkCells() []string {
	n := f.Network
	return []string{
		strings.TrimSuffix(f.spread(n.Proa)+"; "+strings.TrimSpace(f.goal()+" "+f.met()), "; "),
		f.spread(n.KubeProxy), f.spread(n.Host), f.ratio(n.KubeProxy), f.ratio(n.Host),
	}
}

func (f Figure) spread(rounds []float64) string {
	if len(rounds) == 0 {
		return ""
	}
	return fmt.Sprintf("%s %s (%s–%s)", significant(quantile(rounds, 0.5)), f.Unit, significant(slices.Min(rounds)), significant(slices.Max(rounds)))
}

// significant returns a positive number with at least three digits, and no exponent.
func significant(v float64) string {
	return strconv.FormatFloat(v, 'f', max(0, 2-int(math.Floor(math.Log10(v)))), 64)
}

func (f Figure) ratio(rounds []float64) string {
	if len(rounds) == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", f.Value/quantile(rounds, 0.5))
}

// networkHeading begins the section of docs/bench.md that has the figures of the network part.
const networkHeading = "\n## Services beside kube-proxy\n"

func (r Report) networkSection(figures []Figure) []byte {
	method := fmt.Sprintf(`A client in one pod asks a server in another one by the cluster IP of a service, in turns through proa's rules and through those of the official kube-proxy of the
same Kubernetes version in its nftables mode, and then a client on the node asks the same server program on 127.0.0.1, without a service. kube-proxy reads the services
from proa's API server and has a network namespace with no other rules, to which both pods have a second link; proa's figures also include its rules for network
policies, host ports and other firewalls. Each value is the median of %d rounds (%d for the last line) of %s with the lowest and the highest in brackets; a ratio is that of the medians.

%d clients open a new connection for each HTTP request, as fast as they can for connections a second, and together %d times a second for the latencies. Client and server share the
machine. A changed endpoint is in use when a new connection reaches it, counted from the request to the API server.`, networkTurns, attachRounds, networkWindow, networkClients, networkRate)
	b := fmt.Appendf(r.sectionHead("network", method), "| figure | %s |\n|---%s|\n", strings.Join(networkColumns, " | "), strings.Repeat("|---", len(networkColumns)))
	for _, f := range figures {
		b = fmt.Appendf(b, "| %s | %s |\n", f.Name, strings.Join(f.networkCells(), " | "))
	}
	return b
}
