package portowner

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

func claim(kind nodemeta.PortKind, name, addr string) Claim {
	if kind == Process || kind == Reserved {
		name = ""
	}
	return Claim{Kind: kind, Name: name, Addr: netip.MustParseAddr(addr), Protocol: v1.ProtocolTCP, Port: 80}
}

func TestOfAnyTwoKindsTheEarlierOwnsTheAddressesThatBothWant(t *testing.T) {
	sameParty := [][2]nodemeta.PortKind{
		{nodemeta.HostPort, nodemeta.HostNetwork}, {nodemeta.HostNetwork, Process}, {Reserved, nodemeta.HostNetwork}, {Reserved, Process},
	}
	for i, strong := range Precedence {
		for _, weak := range Precedence[i+1:] {
			for _, c := range []struct {
				strong, weak   string
				overlap, total bool
			}{
				{"0.0.0.0", "0.0.0.0", true, true}, {"::", "2001:db8::1", true, true}, {"192.0.2.1", "192.0.2.1", true, true},
				{"192.0.2.1", "0.0.0.0", true, false},
				{"0.0.0.0", "::", false, false}, {"::", "192.0.2.1", false, false}, {"192.0.2.1", "192.0.2.2", false, false},
			} {
				owner, loser := claim(strong, "b", c.strong), claim(weak, "a", c.weak)
				var want []Conflict
				if c.overlap && !slices.Contains(sameParty, [2]nodemeta.PortKind{strong, weak}) {
					want = []Conflict{{loser, owner}}
				}
				if got := Decide([]Claim{loser, owner}); !slices.Equal(got, want) || len(got) > 0 && got[0].IsTotal() != c.total {
					t.Errorf("%s and %s, %+v: got %v, want %v", strong, weak, c, got, want)
				}
			}
		}
	}
}

func TestWhichOtherClaimsConflict(t *testing.T) {
	balancer := claim(nodemeta.LoadBalancer, "a", "192.0.2.1")
	for name, c := range map[string]struct {
		change func(other *Claim)
		lost   bool
	}{
		"an older Service":  {func(o *Claim) { o.Name, o.Created = "b", -1 }, true},
		"a pod of its name": {func(o *Claim) { o.Kind = nodemeta.HostPort }, true},
		"itself":            {func(o *Claim) { o.Kind = nodemeta.ExternalIP }, false},
		"another protocol":  {func(o *Claim) { o.Kind, o.Protocol = Process, v1.ProtocolUDP }, false},
		"another port":      {func(o *Claim) { o.Kind, o.Port = Process, 81 }, false},
	} {
		other := balancer
		c.change(&other)
		if got := Decide([]Claim{balancer, other}); (len(got) == 1 && got[0].Loser == balancer) != c.lost {
			t.Errorf("%s: got %v, want a loss: %t", name, got, c.lost)
		}
	}

	remote := claim(nodemeta.ExternalIP, "a", "192.0.2.9")
	remote.Remote = true
	if got := Decide([]Claim{remote, claim(Process, "", "0.0.0.0")}); got != nil {
		t.Errorf("got %v, want no conflict at another host's address", got)
	}
}

func TestDecideAgreesWithOwnerForServices(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	addrs := []string{"0.0.0.0", "::", "192.0.2.1", "192.0.2.2", "2001:db8::1"}
	for range 500 {
		var claims []Claim
		for i := range 6 {
			claims = append(claims, claim(Precedence[random.IntN(len(Precedence))], fmt.Sprint(i), addrs[random.IntN(len(addrs))]))
		}
		conflicts := Decide(claims)
		for _, c := range claims {
			owner, lost := Owner(claims, c)
			decided := slices.ContainsFunc(conflicts, func(x Conflict) bool { return x.Loser == c && rank(x.Owner, owner) == 0 })
			if c.OfService() && decided != lost {
				t.Fatalf("%v in %v: the conflicts are %v, want a loss: %t", c, claims, conflicts, lost)
			}
		}
	}
}

func TestAProcessKeepsItsPortForAWhileButADeletedPodDoesNot(t *testing.T) {
	var h Holds[int]
	now := time.Unix(1e9, 0)
	h.Seen(80, now)
	h.PodsChanged(now)
	h.Seen(81, now.Add(time.Second))
	if got := h.Held(now.Add(Hold - time.Second)); !slices.Equal(got, []int{80}) {
		t.Errorf("got %v, want only 80", got)
	}
	if got := h.Held(now.Add(Hold)); len(got) > 0 {
		t.Errorf("got %v, want none", got)
	}
}
