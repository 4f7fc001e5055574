package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"

	"golang.org/x/sys/unix"
)

// Figure is one result.
type Figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	// Goal of docs/bench.md; 0 = none. Below: less is better.
	Goal  float64 `json:"goal,omitempty"`
	Below bool    `json:"below,omitempty"`
	// Upstream is what Kubernetes v1.37.2 with containerd 2.4 and runc 1.5 took on
	// the same machine, with the same image and the same client; "" = not measured.
	Upstream string `json:"upstream,omitempty"`
	// Podman is what podman with runc took for the same work in the same minutes; 0 = not measured.
	Podman float64 `json:"podman,omitempty"`
	// Containerd and Official are the same for containerd with runc, and for kube-apiserver with etcd.
	Containerd float64 `json:"containerd,omitempty"`
	Official   float64 `json:"official,omitempty"`
	// Network has the rounds of a figure of the network part, whose median is Value; nil = a figure of another part.
	Network *networkRounds `json:"network,omitempty"`
}

func atMost(name string, value float64, unit string, goal float64) Figure {
	return Figure{Name: name, Value: value, Unit: unit, Goal: goal, Below: true}
}

func atLeast(name string, value float64, unit string, goal float64) Figure {
	return Figure{Name: name, Value: value, Unit: unit, Goal: goal}
}

func (f Figure) beside(upstream string) Figure {
	f.Upstream = upstream
	return f
}

// partOf makes f a part of the figure above it.
func partOf(f Figure) Figure {
	f.Name = "  of it " + f.Name
	return f
}

func (f Figure) goal() string {
	switch {
	case f.Goal == 0:
		return ""
	case f.Below:
		return fmt.Sprintf("≤ %g", f.Goal)
	}
	return fmt.Sprintf("≥ %g", f.Goal)
}

func (f Figure) met() string {
	switch {
	case f.Goal == 0:
		return ""
	case f.Below && f.Value <= f.Goal, !f.Below && f.Value >= f.Goal:
		return "met"
	}
	return "missed"
}

// Report is what a run of the benchmark says.
type Report struct {
	Date    string   `json:"date"` // RFC 3339, UTC
	Commit  string   `json:"commit"`
	Machine string   `json:"machine"`
	Figures []Figure `json:"figures"`
}

func (r Report) table(to io.Writer) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	alone, network := r.split()
	if len(alone) > 0 {
		fmt.Fprintln(w, "FIGURE\tVALUE\tGOAL\t\tUPSTREAM")
	}
	for _, f := range alone {
		fmt.Fprintf(w, "%s\t%.4g %s\t%s\t%s\t%s\n", f.Name, f.Value, f.Unit, f.goal(), f.met(), f.Upstream)
	}
	for _, p := range peers {
		p.table(w, r.Figures)
	}
	if len(network) > 0 {
		w.Flush()
		fmt.Fprintln(w, "NETWORK\t"+strings.ToUpper(strings.Join(networkColumns, "\t")))
	}
	for _, f := range network {
		fmt.Fprintln(w, f.Name+"\t"+strings.Join(f.networkCells(), "\t"))
	}
	w.Flush()
}

// split returns the figures of proa alone, and those of the network part.
func (r Report) split() (alone, network []Figure) {
	for _, f := range r.Figures {
		switch {
		case f.Network != nil:
			network = append(network, f)
		case !slices.ContainsFunc(peers, func(p peer) bool { return *p.value(&f) != 0 }):
			alone = append(alone, f)
		}
	}
	return alone, network
}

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
PSS shares a page's size among those who map it.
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

// scaleHeading begins the section of docs/bench.md that has the figures of the scale part.
const scaleHeading = "\n## Simulated nodes\n"

// densityHeading begins the section of docs/bench.md that has the figures of the density part.
const densityHeading = "\n## Many pods on one node\n"

// update returns the page with these figures in place of the old ones: those of the section of the scale or density part if
// only that was measured, and otherwise those above the first section. Ratios to peers and the network have sections of their own.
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
	switch {
	case only == "density":
		sections = replaceSection(sections, densityHeading, r.densitySection())
	case only == "scale":
		sections = replaceSection(sections, scaleHeading, r.scaleSection())
	case len(alone) > 0:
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

func (r Report) scaleSection() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, `
What `+"`make bench ONLY=scale`"+` measured last, with `+"`PAGE=docs/bench.md`"+`: %s, commit %s, on %s.

[kwok](https://kwok.sigs.k8s.io) %s plays the nodes, with its stages node/fast, node/heartbeat-with-lease and pod/fast, on the same machine; its
own work is not in the server's CPU time. `+"`NODES`"+` and `+"`PODS`"+` choose another size.

`, r.Date, r.Commit, r.Machine, kwokVersion)
	r.rows(&b)
	return b.Bytes()
}

func (r Report) densitySection() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, `
What `+"`make bench ONLY=density`"+` measured last, with `+"`PAGE=docs/bench.md`"+`: %s, commit %s, on %s.

Each pod has one container and a readiness probe every 10 s. The server's restart ends no pod and makes none unready.

| figure | value |
|---|---|
`, r.Date, r.Commit, r.Machine)
	for _, f := range r.Figures {
		fmt.Fprintf(&b, "| %s | %.3g %s |\n", strings.Replace(f.Name, "  of it ", "– ", 1), f.Value, f.Unit)
	}
	return b.Bytes()
}

// commit that the working tree is at, "+" if it has changes.
func commit(ctx context.Context) string {
	out, err := exec.CommandContext(ctx, "git", "describe", "--always", "--dirty=+", "--abbrev=10").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}

// machine in one line: CPUs, memory, kernel, cgroup version.
func machine() string {
	var name unix.Utsname
	_ = unix.Uname(&name)
	var info unix.Sysinfo_t
	_ = unix.Sysinfo(&info)
	cgroups := "v1"
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil {
		cgroups = "v2"
	}
	return fmt.Sprintf("%d CPUs (%s), %d GiB, Linux %s, cgroup %s", runtime.NumCPU(), cpuModel(),
		(uint64(info.Totalram)*uint64(info.Unit)+1<<29)>>30, unix.ByteSliceToString(name.Release[:]), cgroups)
}

func cpuModel() string {
	text, _ := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return runtime.GOARCH
}
