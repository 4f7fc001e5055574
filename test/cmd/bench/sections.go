package main

import (
	"fmt"
	"slices"
	"strings"
)

// section is one table of the page.
type section struct {
	title, method string
	parts         []string // whose results it shows
	columns       []string // without the first, which has the benchmarks' names
	rows          [][]string
}

const featuresMethod = `Each row has the fastest peer, which alternates with proa. Results are medians of three to ten rounds,
with a warm page cache.

- Pods, exec and logs: podman, or proa with containerd as its runtime, both with runc. With containerd, logs take the same path.
- Backups: proa saves the whole cluster and checks the file. restic saves only the idle volume, to a new repository, and encrypts it;
  deriving its key takes a fixed fraction of a second. Scheduled backups go to a directory, and their time is that which proa reports.
- Moves: an idle claim goes to another node or back. rsync makes two passes between two directories, and the source is deleted.
  The second host is a network namespace, with the same disk and CPUs.
- Images have five gzip layers and come from loopback; sizes are unpacked. proa uses ` + "`igzip`" + `, which is installed.
- ` + "`cp`" + `, port-forward, Helm and DNS: the Kubernetes cluster above, with its kubectl. A lookup is two queries.`

const generalMethod = `A client on the same host watches over TLS, and the image is present. CPU time covers the server,
the keeper and container setup. Starts with three nodes alternate with starts of one.`

const pullMethod = "The pipeline unpacks all layers concurrently, and checks no digests. On the slow link, `curl` only downloads."

// sections groups the results, and omits the sections that have none.
func (r Report) sections() (found []section) {
	for _, s := range []section{
		{title: "Compared with Kubernetes", method: kubernetesMethod, parts: []string{"kubernetes"}},
		{
			title: "Features", method: featuresMethod,
			parts: []string{"podman", "containerd", "backup", "schedule", "schedule-large", "move", "images", "tools"},
		},
		{title: "Services compared with kube-proxy", method: networkMethod, parts: []string{"network"}},
		{
			title: "Startup, pods and memory", method: generalMethod,
			parts: []string{"", "memory", "pods", "idle", "delete", "perpod", "creates", "burst", "nodes", "churn"},
		},
		{title: fmt.Sprint(r.nodes, " simulated nodes"), method: scaleMethod, parts: []string{"scale"}}, // each size has a section
		{title: "Compared with kube-apiserver", method: officialMethod, parts: []string{"kube-apiserver"}},
		{title: "The cost of observing failures", method: observeMethod, parts: []string{"observe"}},
		{title: "Growth of costs", method: growthMethod, parts: []string{"growth", "claims"}},
		{title: "Losing a host", method: failoverMethod, parts: []string{"failover"}},
		{title: "The Docker driver", method: driverMethod, parts: []string{"driver"}},
		{title: "From a push to new code", method: pushMethod, parts: []string{"push"}},
		{title: "The limits of a pull", method: pullMethod, parts: []string{"pull"}},
		{title: "The image cache", method: cacheMethod, parts: []string{"cache"}},
		{title: "Copies of a template", method: templateMethod, parts: []string{"template"}},
		{title: "The CPU time of a copy", method: copyCPUMethod, parts: []string{"copy"}},
		{title: "Many pods on one node", method: densityMethod, parts: []string{"density"}},
		{title: "Diagnosing 5,000 pods", method: whyMethod, parts: []string{"why"}},
		{title: "Workloads on simulated nodes", method: workloadsMethod, parts: []string{"workloads"}},
	} {
		results := slices.DeleteFunc(slices.Clone(r.Results), func(f Result) bool { return !slices.Contains(s.parts, f.Part) })
		if len(results) > 0 {
			s.fill(againstBest(results))
			found = append(found, s)
		}
	}
	return found
}

// fill adds a row for each result. Either all of them have a peer, or none has.
func (s *section) fill(results []Result) {
	first := results[0]
	severalPeers := slices.ContainsFunc(results, func(f Result) bool { return f.Peer != first.Peer })
	for _, f := range results {
		own := quantity(f.Value, f.Unit)
		other := quantity(f.PeerValue, f.Unit)
		var cells []string
		switch {
		case f.Network != nil:
			s.columns = networkColumns
			cells = f.networkCells()
		case f.Peer == "":
			s.columns = []string{"result"}
			cells = []string{own}
		case severalPeers:
			s.columns = []string{"proa", "peer", "ratio"}
			cells = []string{own, f.Peer + ": " + other, rounded(f.Value / f.PeerValue)}
		default:
			s.columns = []string{"proa", f.Peer, "ratio"}
			cells = []string{own, other, rounded(f.Value / f.PeerValue)}
		}
		s.rows = append(s.rows, append([]string{strings.Replace(f.Name, "  of it ", "– ", 1)}, cells...))
	}
}
