package dns

import (
	"net/netip"
	"testing"
)

type outcomes chan string

func (o outcomes) Resolved(_ netip.Addr, name string) { o <- name + " resolved" }

func (o outcomes) Failed(_ netip.Addr, name string, serverFailure bool) {
	o <- name + map[bool]string{false: " missing", true: " unanswered"}[serverFailure]
}

func TestTheClientsOwnNameIsObservedWithACorefile(t *testing.T) {
	client, seen := testClient(t), make(outcomes, 16)
	setCorefile(t, client, `. {
		cache
		rewrite name shop.test web.default.svc.cluster.local
		rewrite name gone.test gone.default.svc.cluster.local
		hosts {
			192.0.2.7 a.test
			fallthrough
		}
		kubernetes cluster.local
	}
	corp {
		cache
		forward . `+serveElsewhere(t, "127.153.0.2").addr.String()+`
	}`)
	server := serveCluster(t, client, func(c *Config) { c.Observer = seen })
	for name, want := range map[string]string{
		"shop.test": "resolved", "gone.test": "missing", "a.test": "resolved", "b.test": "unanswered",
		"git.corp": "resolved", "no.corp": "missing", "broken.corp": "unanswered",
	} {
		for range 2 { // the second response may be cached
			ask(t, udp, server, "A", name)
			if got := <-seen; got != name+". "+want {
				t.Errorf("%s, want %s %s", got, name, want)
			}
		}
	}
}
