package paths

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

const period = 5 * time.Second

var (
	private = netip.MustParseAddrPort("192.168.1.2:4789")
	public  = netip.MustParseAddrPort("192.0.2.1:4789")
	mapped  = netip.MustParseAddrPort("192.0.2.7:31000")
)

// probe runs rounds for a duration, in which the given addresses respond in that order.
func probe(s *search, d time.Duration, responding ...netip.AddrPort) {
	for end := s.due.Add(d); s.due.Before(end); {
		now := s.due
		targets := s.round(now, period)
		for i, at := range responding {
			if slices.Contains(targets, at) {
				s.pending = append(s.pending, ping{uint64(i), at, now})
				s.ponged(uint64(i), public)
			}
		}
	}
}

func TestAWorkingPathIsReplacedOnlyByOneThatResponds(t *testing.T) {
	s := &search{}
	expect := func(when string, to netip.AddrPort, silent bool) {
		t.Helper()
		if s.To != to || s.Silent != silent {
			t.Fatalf("%s: the path is %+v, want %v with silent %t", when, s.Path, to, silent)
		}
	}
	s.update(Peer{Published: public})
	probe(s, time.Minute, public)
	expect("at first", public, false)

	s.update(Peer{Published: private})
	probe(s, time.Minute, public)
	expect("after an unreachable address is published", public, false)

	s.pinged(mapped)
	probe(s, time.Minute, mapped, public)
	expect("while a second address responds sooner", public, false)
	if s.From != mapped.Addr() {
		t.Errorf("packets are expected from %v", s.From)
	}

	probe(s, 3*period)
	expect("while the peer restarts", public, false)
	probe(s, 3*period)
	expect("while nothing responds", public, true)

	probe(s, period, mapped)
	expect("when only another address responds", mapped, false)
	probe(s, 2*period, mapped, private)
	expect("when the published address responds", private, false)
}

// A host's other addresses may be on a network that the tunnel must not use, such as the Internet next to a VPN.
func TestGuessesAreTriedOnlyUntilThereIsAPath(t *testing.T) {
	for _, worked := range []bool{false, true} {
		s := &search{}
		s.update(Peer{Published: private, Guesses: []netip.AddrPort{public}})
		if worked {
			probe(s, period, private)
		}
		probe(s, time.Minute, public)
		if (s.To == public) == worked {
			t.Errorf("with an earlier path %t, the path is %v", worked, s.To)
		}
	}
}

func TestAnAddressIsNotUsedWithoutItsPong(t *testing.T) {
	s := &search{}
	s.update(Peer{Published: private})
	if !s.pinged(mapped) || s.pinged(public) {
		t.Error("a round must have exactly one additional ping")
	}
	s.ponged(7, public)
	if s.Path != (Path{}) {
		t.Errorf("the path is %+v", s.Path)
	}
}

func TestAMessageIsValidOnlyForItsReceiver(t *testing.T) {
	secret, sent := []byte("shared"), message{kind: kindPong, nonce: 1 << 60, seenAs: mapped, sender: "a", tunnels: true}
	secretOf := func(sender string) []byte { return map[string][]byte{"a": secret}[sender] }
	data := sent.seal(77, "b", secret)
	if got, ok := open(data, "b", secretOf); !ok || got != sent {
		t.Errorf("got %+v, %t", got, ok)
	}
	if _, ok := open(data, "c", secretOf); ok {
		t.Error("another node accepts it")
	}
	for i := range data {
		changed := slices.Clone(data)
		changed[i] ^= 1
		_, altered := open(changed, "b", secretOf)
		if _, truncated := open(data[:i], "b", secretOf); altered || truncated {
			t.Errorf("at byte %d: altered is accepted: %t, truncated: %t", i, altered, truncated)
		}
	}
}

func TestARelayIsNotAcceptedWhileThePathWorks(t *testing.T) {
	s := &search{}
	s.update(Peer{Published: private})
	probe(s, time.Minute, private)
	s.pinged(mapped)
	s.pending = append(s.pending, ping{9, mapped, s.due})
	s.ponged(9, mapped)
	if s.Path != (Path{To: private}) {
		t.Errorf("the path is %+v", s.Path)
	}
}

func TestATunnelIsBlockedAlthoughTheHostResponds(t *testing.T) {
	inside := netip.MustParseAddrPort("10.42.1.1:4789")
	s := &search{}
	s.update(Peer{Published: public, Inside: inside})
	expect := func(when string, blocked bool) {
		t.Helper()
		if s.Blocked != blocked || s.To != public || s.Silent {
			t.Fatalf("%s: the path is %+v, want %v with blocked %t", when, s.Path, public, blocked)
		}
	}
	probe(s, time.Minute, public)
	expect("with a peer that does not test the tunnel", false)

	s.Tested = true
	probe(s, time.Minute, inside, public)
	expect("while the tunnel works", false)
	probe(s, 3*period, public)
	expect("after a few lost pings", false)
	probe(s, 3*period, public)
	expect("while only the host responds", true)
	probe(s, period, inside, public)
	expect("when the tunnel works again", false)
}
