package hosts

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/sys/waittest"
)

// echoServer takes a port and addresses. It responds with "pong" over TCP at all addresses, and over UDP at those.
const echoServer = `
import select, socket, sys
port = int(sys.argv[1])
tcp = socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
sockets = [tcp]
for address in sys.argv[2].split(","):
    sockets.append(socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM))
    sockets[-1].bind((address, port))
while True:
    for s in select.select(sockets, [], [])[0]:
        try:
            if s is tcp:
                with s.accept()[0] as client: client.send(b"pong")
            else: s.sendto(b"pong", s.recvfrom(9)[1])
        except OSError: pass
`

const listenerPort = 30099

// probe is a port that the neighbour tries.
type probe struct {
	name     string
	to       netip.AddrPort
	protocol string
	kind     probeKind
}

type probeKind int

const (
	plainListener   probeKind = iota // it is not the cluster's
	socket                           // the kernel applies the host's input chains to it
	translated                       // proa applies its copy
	published                        // the same, without the firewall's default
	publishedSocket                  // a hostNetwork pod has the port of its public load balancer
	unseenSocket                     // of a rootless cluster, which cannot read the firewall
)

// probes returns the combinations of a port with the addresses and protocols.
func probes(name string, kind probeKind, addrs []netip.Addr, port int, protocols ...string) (all []probe) {
	for _, addr := range addrs {
		for _, protocol := range protocols {
			all = append(all, probe{name, netip.AddrPortFrom(addr, uint16(port)), protocol, kind})
		}
	}
	return all
}

// guarded is a site with a running cluster, whose ports the neighbour tries.
type guarded struct {
	site
	probes []probe
}

func (g guarded) responds(p probe) bool {
	ctx, cancel := context.WithTimeout(g.Context(), 2*time.Second)
	defer cancel()
	conn, err := g.Lab.Dial(ctx, strings.ToLower(p.protocol), p.to.String())
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	if p.protocol == "UDP" {
		_, _ = conn.Write([]byte("ping")) // an error leaves nothing to read
	}
	text := make([]byte, 9)
	n, _ := conn.Read(text)
	return string(text[:n]) == "pong"
}

// expect waits until the neighbour and the status agree with a rule set at every port.
func (g guarded) expect(r ruleSet) {
	g.Helper()
	var wrong []string
	waittest.Poll(time.Minute, func() bool {
		wrong = g.compare(r)
		return len(wrong) == 0
	})
	if len(wrong) > 0 {
		rules, _ := g.Root(g.machine).Try("nft list ruleset")
		g.Log(rules)
		g.Fatalf("with the rules %q:\n%s", r.name, strings.Join(wrong, "\n"))
	}
}

func (g guarded) compare(r ruleSet) (wrong []string) {
	var status control.Status
	out, _ := g.Try("proa status -o json 2>/dev/null") // it also fails if there is a problem
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		return []string{fmt.Sprintf("%v in the status %q", err, out)}
	}

	responses := make([]bool, len(g.probes))
	var attempts sync.WaitGroup
	for i, p := range g.probes {
		attempts.Go(func() { responses[i] = g.responds(p) })
	}
	attempts.Wait()

	for i, p := range g.probes {
		open := r.listener
		if p.kind == published || p.kind == publishedSocket {
			open = r.published
		}
		isPredictable := !r.limited || p.kind == translated || p.kind == published
		if isPredictable && responses[i] != open {
			wrong = append(wrong, fmt.Sprintf("%s at %s/%s: responds: %t, want %t", p.name, p.to, p.protocol, responses[i], open))
		}
		if got, want := listedAs(status, p), r.listing(p.kind, open); got != want {
			wrong = append(wrong, fmt.Sprintf("%s at %s/%s: the status has %q, want %q", p.name, p.to, p.protocol, got, want))
		}
	}
	return wrong
}

// listing returns what listedAs must return for a port.
func (r ruleSet) listing(kind probeKind, open bool) string {
	switch {
	case kind == plainListener:
		return ""
	case kind == unseenSocket:
		return "exposed, with doubts"
	case open || r.bySource:
		return "exposed"
	case r.unknown && (kind == socket || kind == publishedSocket):
		return "exposed, with doubts"
	case r.unknown:
		return "blocked, with doubts"
	}
	return "blocked"
}

func listedAs(status control.Status, p probe) string {
	i := slices.IndexFunc(status.Exposed, func(e control.ExposedPort) bool {
		return e.Port == p.to.Port() && e.Protocol == p.protocol && (!e.Address.IsValid() || e.Address == p.to.Addr())
	})
	if i < 0 {
		return ""
	}

	listing := "exposed"
	if status.Exposed[i].Firewall != "" {
		listing = "blocked"
	}
	if strings.Contains(status.Exposed[i].Reason, "cannot") {
		listing += ", with doubts"
	}
	return listing
}

var printedCommand = regexp.MustCompile("(?m)^blocked .*?`(.*)`$")

// followAdvice runs each command that the status prints, and those for one of the ports for the plain listener too.
func (g guarded) followAdvice(f product) {
	g.Helper()
	out, _ := g.Try("proa status")
	g.Log(out)

	var commands []string
	for _, match := range printedCommand.FindAllStringSubmatch(out, -1) {
		commands = append(commands, match[1])
	}
	if len(commands) == 0 {
		g.Fatal("the status prints no command")
	}
	for _, protocol := range []string{"tcp", "udp"} {
		port := regexp.MustCompile(`\d+/(tcp|udp)`)
		commands = append(commands, port.ReplaceAllString(commands[0], fmt.Sprintf("%d/%s", listenerPort, protocol)))
	}
	slices.Sort(commands)
	for _, command := range slices.Compact(commands) {
		g.Root(g.machine).Must(command)
	}

	g.expect(ruleSet{name: "as advised", listener: true, published: true})
	g.Root(g.machine).Must(f.reload)
	g.expect(ruleSet{name: "as advised, after a reload", listener: true, published: true})
	g.Must("proa status | fails grep ^blocked")
}
