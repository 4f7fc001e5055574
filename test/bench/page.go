package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// page is the report as docs/bench.md.
func (r Report) page() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, `# Figures

What `+"`make bench`"+` measured last, as it came out: %s, commit %s, on %s.
`+"`make bench PAGE=docs/bench.md`"+` writes this page anew.

Upstream is Kubernetes v1.37.2 with containerd 2.4 and runc 1.5 on a machine of the same kind, the same image and
the same client, without service proxy and DNS, which proa's figures include.

`, r.Date, r.Commit, r.Machine)
	r.rows(&b)
	b.WriteString(`
Times are of the wall clock, seen by a client with a watch over TLS on the same machine, so that the client's own
work is in them. CPU time is what the server, the keeper and all processes that the keeper has waited for have used.
A start is the median of five. PSS shares a page's size among those who map it. The memory "of files" is the program itself, which the kernel can drop at any
time; it is between 30 and 85 MiB, and highest for a file that was just built. The memory of a pod leaves it out.
`)
	return b.Bytes()
}

// rows writes the figures as a Markdown table.
func (r Report) rows(b *bytes.Buffer) {
	b.WriteString("| figure | value | goal | | upstream |\n|---|---|---|---|---|\n")
	alone, _ := r.split()
	for _, f := range alone {
		name := strings.Replace(f.Name, "  of it ", "– of it ", 1)
		fmt.Fprintf(b, "| %s | %.4g %s | %s | %s | %s |\n", name, f.Value, f.Unit, f.goal(), f.met(), f.Upstream)
	}
}

// ownSections are those of the parts that are measured alone, by the name of the part.
var ownSections = map[string]struct{ title, method string }{
	"churn":   {"Memory after many pods", "Bursts of 100 pods are started and deleted. The API server frees their history once all watches have been begun again."},
	"density": {"Many pods on one node", "Each pod has one container and a readiness probe every 10 s. The server's restart ends no pod and makes none unready."},
	"scale": {"Simulated nodes", "[kwok](https://kwok.sigs.k8s.io) " + kwokVersion + " plays the nodes, with its stages node/fast, node/heartbeat-with-lease and pod/fast, on the same machine; its\n" +
		"own work is not in the server's CPU time. `NODES` and `PODS` choose another size. The workloads after the restart are added to the same namespace."},
}

func heading(title string) string { return "\n## " + title + "\n" }

// update returns the page with these figures in place of the old ones: those of one of ownSections if
// only that part was measured, and otherwise those above the first section. Ratios to peers and the network have sections of their own.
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

// cutSection returns what is before the first heading of a section, and the rest.
func cutSection(page []byte) (before, rest []byte) {
	if i := bytes.Index(page, []byte("\n## ")); i >= 0 {
		return page[:i], page[i:]
	}
	return page, nil
}

// sectionHead says when and how a part was measured.
func (r Report) sectionHead(part, method string) []byte {
	return fmt.Appendf(nil, "\nWhat `make bench ONLY=%s` measured last, with `PAGE=docs/bench.md`: %s, commit %s, on %s.\n\n%s\n\n", part, r.Date, r.Commit, r.Machine, method)
}

func (r Report) ownSection(part, method string) []byte {
	b := append(r.sectionHead(part, method), "| figure | value |\n|---|---|\n"...)
	for _, f := range r.Figures {
		b = fmt.Appendf(b, "| %s | %.4g %s", strings.Replace(f.Name, "  of it ", "– ", 1), f.Value, f.Unit)
		if f.Goal != 0 {
			b = fmt.Appendf(b, "; %s %s", f.goal(), f.met())
		}
		b = append(b, " |\n"...)
	}
	return b
}
