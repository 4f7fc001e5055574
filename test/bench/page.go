package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// page is the report as docs/reference/benchmarks.md.
func (r Report) page() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, `# Benchmarks

Measured with `+"`make bench`"+` at %s, commit %s, on %s.

The upstream column is a recorded run of Kubernetes v1.37.2 with containerd 2.4 and runc 1.5 on another 2-CPU host, with the same image and
client. It had no service proxy or DNS, which proa's results include. proa has not been measured against k3s, kind or minikube.

`, r.Date, r.Commit, r.Machine)
	r.rows(&b)
	b.WriteString(`
The image is already on the node. Times are wall-clock times seen by a client on the same host that watches over TLS, so they include the client's
work. Start times are the median of five. CPU time covers the server, the keeper and every process that the keeper has reaped.

PSS divides each shared page among the processes that map it. File-backed memory is the binary itself, which the kernel can reclaim at any time.
It varies between 30 and 85 MiB, and is highest for a freshly built file. The overhead per pod excludes it and the pod's own processes.
`)
	return b.Bytes()
}

// rows writes the figures as a Markdown table.
func (r Report) rows(b *bytes.Buffer) {
	b.WriteString("| benchmark | proa | upstream |\n|---|---|---|\n")
	alone, _ := r.split()
	for _, f := range alone {
		name := strings.Replace(f.Name, "  of it ", "– ", 1)
		upstream := f.Upstream
		if upstream != "" {
			upstream += " " + f.Unit
		}
		fmt.Fprintf(b, "| %s | %.4g %s | %s |\n", name, f.Value, f.Unit, upstream)
	}
}

// ownSections describes the page sections of the parts that run separately, by part name.
var ownSections = map[string]struct{ title, method string }{
	"pull":    {"Image pulls", pullMethod},
	"cache":   {"The image cache", cacheMethod},
	"churn":   {"Memory after pod churn", "Bursts of 100 pods are started and deleted. The API server frees their history once all watches have been restarted."},
	"nodes":   {"Local nodes", "`proa up --nodes 3` and `proa up` create a cluster alternately. Each time is the median of five."},
	"observe": {"The cost of observing failures", observeMethod},
	"push":    {"From a push to new code", pushMethod},
	"density": {"Many pods on one node", "Each pod has one container and a readiness probe every 10 s. All pods stay running and ready during the server's restart."},
	"scale": {"Simulated nodes", "[kwok](https://kwok.sigs.k8s.io) " + kwokVersion + " simulates the nodes on the same host, with its stages node/fast, node/heartbeat-with-lease and pod/fast. Its work\n" +
		"is not counted as server CPU. `NODES` and `PODS` set the size. The workloads after the restart are added to the same namespace."},
	"template": {"Copies of a template", templateMethod},
}

func heading(title string) string { return "\n## " + title + "\n" }

// update returns the page with the old results replaced: a section in ownSections if only that part ran, and otherwise
// the results above the first section. Peer comparisons and network results have dedicated sections.
func (r Report) update(page []byte, only string) []byte {
	general, sections := cutSection(page)
	alone, network := r.split()
	for _, p := range peers {
		if len(p.measured(r.Figures)) > 0 {
			sections = replaceSection(sections, p.heading(), p.section(r))
		}
	}
	if len(network) > 0 {
		sections = replaceSection(sections, networkHeading, r.networkSection(network))
	}
	if own, ok := ownSections[only]; ok {
		sections = replaceSection(sections, heading(own.title), r.ownSection(only, own.method))
	} else if len(alone) > 0 {
		general = r.page()
	}
	return slices.Concat(general, sections)
}

// replaceSection puts the section in place of the one with that heading, or at the end.
func replaceSection(sections []byte, heading string, section []byte) []byte {
	before, old, _ := bytes.Cut(sections, []byte(heading))
	_, after := cutSection(old)
	return slices.Concat(before, []byte(heading), section, after)
}

// cutSection splits the page before its first section heading.
func cutSection(page []byte) (before, rest []byte) {
	if i := bytes.Index(page, []byte("\n## ")); i >= 0 {
		return page[:i], page[i:]
	}
	return page, nil
}

// sectionHead returns the paragraph that states when and how a part was measured.
func (r Report) sectionHead(part, method string) []byte {
	return fmt.Appendf(nil, "\nMeasured with `make bench ONLY=%s` at %s, commit %s, on %s.\n\n%s\n\n", part, r.Date, r.Commit, r.Machine, method)
}

func (r Report) ownSection(part, method string) []byte {
	b := append(r.sectionHead(part, method), "| benchmark | result |\n|---|---|\n"...)
	for _, f := range r.Figures {
		b = fmt.Appendf(b, "| %s | %.4g %s |\n", strings.Replace(f.Name, "  of it ", "– ", 1), f.Value, f.Unit)
	}
	return b
}
