package main

import (
	"fmt"
	"strings"
	"text/tabwriter"
)

// peer is another program that gets the same work as proa in the same minutes.
type peer struct {
	name   string // also of its part
	value  func(*Figure) *float64
	method string // for its section of the page
}

var (
	podmanPeer = peer{"podman", func(f *Figure) *float64 { return &f.Podman }, fmt.Sprintf(
		"`podman play kube`"+` with runc, both as Debian packages them, gets the same pods from the same image, in turns with proa: %d rounds of one pod, whose median
counts, and then %d pods at once, by one manifest. The ratio is proa's figure divided by podman's; it is below 1 where proa is faster or lighter, and depends less on the
machine than the times do. Podman has no API server, scheduler or controllers, so that its memory grows with the pods alone.
With cgroup v1 it spends seconds of a deletion on the removal of the pod's cgroup.`, peerRounds, peerPods)}

	containerdPeer = peer{"containerd", func(f *Figure) *float64 { return &f.Containerd },
		`A second cluster has containerd, runc and the CNI plugin ptp, as Debian packages them, in place of proa's own runtime and network. API server, scheduler and
node agent are the same, and the work is that of the comparison with podman. Both servers share the pages of one program, which makes the memory of each look smaller.`}

	officialPeer = peer{"kube-apiserver", func(f *Figure) *float64 { return &f.Official }, fmt.Sprintf(
		`The official API server of the same Kubernetes version has an etcd on the same disk, and no controllers, which proa's figures include. %d clients with a
certificate create ConfigMaps as fast as they can, for %s on each server in turns. Both sync every write to the disk. Each value is the median of %d rounds.`,
		creators, createWindow, peerRounds)}

	peers = []peer{podmanPeer, containerdPeer, officialPeer}
)

// figure compares the medians of proa's values and of the peer's.
func (p peer) figure(name, unit string, own, other []float64) Figure {
	f := Figure{Name: name, Value: quantile(own, 0.5), Unit: unit}
	*p.value(&f) = quantile(other, 0.5)
	return f
}

// measured returns a row for each of the figures that were measured beside the peer: name, both values, and their ratio.
func (p peer) measured(figures []Figure) (rows [][]string) {
	for _, f := range figures {
		if other := *p.value(&f); other != 0 {
			rows = append(rows, []string{f.Name, fmt.Sprintf("%.4g %s", f.Value, f.Unit), fmt.Sprintf("%.4g %s", other, f.Unit), fmt.Sprintf("%.2g", f.Value/other)})
		}
	}
	return rows
}

func (p peer) table(w *tabwriter.Writer, figures []Figure) {
	for i, row := range p.measured(figures) {
		if i == 0 {
			w.Flush()
			fmt.Fprintf(w, "BESIDE %[1]s\tPROA\t%[1]s\tRATIO\n", strings.ToUpper(p.name))
		}
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
}

// heading begins the peer's section of docs/bench.md.
func (p peer) heading() string { return heading("Beside " + p.name) }

func (p peer) section(r Report) []byte {
	b := fmt.Appendf(r.sectionHead(p.name, p.method), "| figure | proa | %s | ratio |\n|---|---|---|---|\n", p.name)
	for _, row := range p.measured(r.Figures) {
		b = fmt.Appendf(b, "| %s |\n", strings.Join(row, " | "))
	}
	return b
}
