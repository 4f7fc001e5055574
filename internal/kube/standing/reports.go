package standing

import (
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

// A node writes these annotations to its own Node, so their values are untrusted.
const (
	// ReportAnnotation lists the nodes that this one has lost, as NAME=silent or NAME=recovering, separated by commas.
	ReportAnnotation = "proa.dev/lost-nodes"
	// StopAnnotation announces that the node is about to stop its pods. Its value is StopNotice.
	StopAnnotation = "proa.dev/stopping"
)

// MaxReported is the largest number of nodes in a report.
const MaxReported = 5

// Report is what one node has observed of others: Silent or Recovering, by name.
type Report map[string]Standing

// String returns the value of ReportAnnotation.
func (r Report) String() string {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(r)) {
		items = append(items, name+"="+r[name].String())
	}
	return strings.Join(items, ",")
}

// reportOf ignores a node that is not Ready, whose report may be out of date.
func reportOf(n *v1.Node) Report {
	text := n.Annotations[ReportAnnotation]
	if text == "" || !nodemeta.IsReady(n) {
		return nil
	}

	report := Report{}
	items := strings.SplitN(text, ",", MaxReported+1)
	for _, item := range items[:min(len(items), MaxReported)] {
		name, word, _ := strings.Cut(item, "=")
		for _, s := range []Standing{Recovering, Silent} {
			if word == s.String() && name != n.Name {
				report[name] = s
			}
		}
	}
	return report
}

// StopNotice returns the value of StopAnnotation with which a node announces its stop. It has the node's ping key, which
// changes with `proa down` and with a reboot. So the notice expires even if the node returns with a release that ignores it.
func StopNotice(n *v1.Node) string { return "ping-key:" + n.Annotations[nodemeta.PingKey] }

// IsStopping reports whether a node has announced that it stops its pods, and has not started since.
func IsStopping(n *v1.Node) bool {
	notice := n.Annotations[StopAnnotation]
	return notice != "" && notice == StopNotice(n)
}

// Matters reports whether a change of a Node can change the result of Agree or Accused. Either argument may be nil.
func Matters(before, now *v1.Node) bool {
	annotated := func(n *v1.Node) bool {
		return n != nil && (n.Annotations[ReportAnnotation] != "" || IsStopping(n))
	}
	if before == nil || now == nil {
		return now == nil || annotated(now)
	}
	return before.Annotations[ReportAnnotation] != now.Annotations[ReportAnnotation] ||
		IsStopping(before) != IsStopping(now) || nodemeta.IsReady(before) != nodemeta.IsReady(now)
}

// accusations returns, for each reported node, what each observer says of it.
func accusations(nodes []*v1.Node) map[string]map[*v1.Node]Standing {
	all := map[string]map[*v1.Node]Standing{}
	for _, observer := range nodes {
		for name, s := range reportOf(observer) {
			if all[name] == nil {
				all[name] = map[*v1.Node]Standing{}
			}
			all[name][observer] = s
		}
	}
	return all
}

// Accused returns the Ready nodes that any other reports, those with the most reports first.
func Accused(nodes []*v1.Node) (names []string) {
	against := accusations(nodes)
	for _, n := range nodes {
		if len(against[n.Name]) > 0 && nodemeta.IsReady(n) {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	slices.SortStableFunc(names, func(a, b string) int { return len(against[b]) - len(against[a]) })
	return names
}

// Agree returns the standings by which EndpointSlices go. The entries have no Ranges.
//
// It takes two observers to lower a node's standing. In a cluster of two nodes, it takes one that is a server, which could
// write the EndpointSlices anyway. An observer does not count if as many nodes find it silent as report the accused. So
// the smaller side of a partition loses, and of two equal sides neither.
func Agree(nodes []*v1.Node) Table {
	against := accusations(nodes)
	agreed := Table{}
	for _, n := range nodes {
		var votes []Standing
		for observer, s := range against[n.Name] {
			if countSilent(against[observer.Name]) >= len(against[n.Name]) {
				continue
			}
			votes = append(votes, s)
			if _, isServer := observer.Labels[nodemeta.ControlPlaneRole]; isServer && len(nodes) == 2 {
				votes = append(votes, s)
			}
		}

		// The second worst vote is the worst standing that two observers support.
		s := Good
		if slices.Sort(votes); len(votes) >= 2 {
			s = votes[len(votes)-2]
		}
		if IsStopping(n) {
			s = max(s, Stopping)
		}
		if s != Good {
			agreed[n.Name] = Entry{Standing: s}
		}
	}
	return agreed
}

func countSilent(votes map[*v1.Node]Standing) (count int) {
	for _, s := range votes {
		if s == Silent {
			count++
		}
	}
	return count
}

// Withdraws reports whether the standing of its node can take a pod out of a Service's EndpointSlices. hasHostname is set
// if the Service gives the pod a DNS name of its own.
func Withdraws(s *v1.Service, hasHostname bool) bool {
	isNodeLocal := s.Spec.InternalTrafficPolicy != nil && *s.Spec.InternalTrafficPolicy == v1.ServiceInternalTrafficPolicyLocal
	namesPod := hasHostname && s.Spec.ClusterIP == v1.ClusterIPNone
	return len(s.Spec.Selector) > 0 && !s.Spec.PublishNotReadyAddresses && !isNodeLocal && !namesPod
}
