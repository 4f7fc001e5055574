package floating

import (
	"flag"
	"fmt"
	"testing"
	"time"
)

var seeds = flag.Uint64("seeds", 6, "number of runs of each scenario and size")

// simulate runs a scenario with many seeds, on networks that have settled on a holder.
func simulate(t *testing.T, sizes []int, scenario func(n *network, holder *host)) {
	for _, servers := range sizes {
		for seed := range *seeds {
			passed := t.Run(fmt.Sprintf("%d servers, seed %d", servers, seed), func(t *testing.T) {
				n := newNetwork(t, seed, servers)
				scenario(n, n.settle())
			})
			if !passed {
				return
			}
		}
	}
}

var directions = map[string][2]bool{"both": {true, true}, "inbound": {true, false}, "outbound": {false, true}}

func TestTheAddressMovesAfterAPowerLossAndDoesNotReturn(t *testing.T) {
	simulate(t, []int{3, 4, 5}, func(n *network, old *host) {
		old.powerOff()
		n.run(1700*time.Millisecond, n.atMostOneHolder)
		next := n.holder()
		if next.rules.relay.IsValid() {
			n.Errorf("connections are relayed to %s, which is off; want them reset", next.rules.relay)
		}

		old.start(Waiting)
		n.run(10*time.Second, n.stays(next))
	})
}

func TestTheAddressLeavesAPartitionedHost(t *testing.T) {
	processes := map[string]func(*network, *host){
		"running":   func(*network, *host) {},
		"a standby": func(_ *network, h *host) { h.start(Standby) },
		"hung":      func(n *network, h *host) { h.stalled = n.now.Add(time.Hour) },
	}
	for direction, drop := range directions {
		for process, become := range processes {
			t.Run(direction+", "+process, func(t *testing.T) {
				simulate(t, []int{3, 5}, func(n *network, old *host) {
					become(n, old)
					n.partition(old, n.others(old), drop[0], drop[1])
					n.run(4500 * time.Millisecond)
					next := n.holder()
					if next == old {
						n.Fatal("the partitioned host still has the address")
					}

					n.run(10*time.Second, n.stays(next))
					clear(n.cut)
					n.run(10*time.Second, n.stays(next))
				})
			})
		}
	}
}

func TestAServerThatCannotReachTheHolderLeavesItAlone(t *testing.T) {
	for direction, drop := range directions {
		for _, whom := range []string{"the holder", "all"} {
			t.Run(direction+", from "+whom, func(t *testing.T) {
				simulate(t, []int{2, 3, 4}, func(n *network, holder *host) {
					victim, from := n.others(holder)[0], []*host{holder}
					if whom == "all" {
						from = n.others(victim)
					}
					n.partition(victim, from, drop[0], drop[1])
					n.run(15*time.Second, n.stays(holder))
					clear(n.cut)
					n.run(5*time.Second, n.stays(holder))
				})
			})
		}
	}
}

func TestTheAddressStaysDuringARestart(t *testing.T) {
	simulate(t, []int{1, 2, 3}, func(n *network, holder *host) {
		holder.decider = nil // the standby is starting
		n.run(3*time.Second, n.stays(holder))
		for _, fitness := range []Fitness{Standby, Waiting, Serving} {
			holder.start(fitness)
			n.run(15*time.Second, n.stays(holder))
		}
	})
}

func TestAHandoverLosesNoConnection(t *testing.T) {
	for name, c := range map[string]struct {
		cause  func(*network, *host)
		within time.Duration
	}{
		"a planned stop":    {func(_ *network, h *host) { h.fitness = Stopping }, time.Second},
		"no IP traffic":     {func(_ *network, h *host) { h.fitness = CutOff }, time.Second},
		"proa stays dead":   {func(_ *network, h *host) { h.start(Standby) }, patience + time.Second},
		"a server is stuck": {func(_ *network, h *host) { h.fitness = Waiting }, patience + time.Second},
		"proa hangs":        {func(n *network, h *host) { h.stalled = n.now.Add(time.Hour) }, lifetime + 2*time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []int{2, 3, 5}, func(n *network, old *host) {
				n.takes = 0
				c.cause(n, old)
				n.run(c.within, n.alwaysServes)
				next := n.holder()
				n.run(10*time.Second, n.stays(next))

				if next == old || next.rules.relay != old.addr || n.takes != 1 {
					n.Errorf("after %d moves, %s holds the address and relays to %s; want one move, and a relay to %s",
						n.takes, next.addr, next.rules.relay, old.addr)
				}
			})
		})
	}
}

func TestTheRelayEndsWithThePredecessor(t *testing.T) {
	simulate(t, []int{3}, func(n *network, old *host) {
		old.fitness = Stopping
		next := n.settle()
		old.decider = nil
		n.run(relayAfterReport + time.Second)
		if next.rules.relay.IsValid() || old.rules.open {
			n.Errorf("got a relay to %s, and the predecessor accepts connections: %t; want neither", next.rules.relay, old.rules.open)
		}
	})
}

func TestLossAndStarvationMoveNothing(t *testing.T) {
	for name, hardship := range map[string]func(*network){
		"10 % loss":  func(n *network) { n.loss = 0.1 },
		"starvation": func(n *network) { n.starve = true },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []int{3}, func(n *network, holder *host) {
				hardship(n)
				n.run(10*time.Minute, n.stays(holder))
			})
		})
	}
}

func TestTheAddressNeedsNoQuorumOfProcesses(t *testing.T) {
	simulate(t, []int{3}, func(n *network, holder *host) {
		for _, h := range n.hosts {
			h.fitness = Waiting
		}
		n.run(2*patience, n.stays(holder))

		// The third server's kernel counts, although its release takes no part.
		others := n.others(holder)
		others[0].decider = nil
		holder.powerOff()
		n.run(2500 * time.Millisecond)
		n.stays(others[1])()
	})
}

func TestAServingServerIsPreferred(t *testing.T) {
	simulate(t, []int{3, 5}, func(n *network, holder *host) {
		others := n.others(holder)
		for _, h := range others[1:] {
			h.fitness = Waiting
		}
		n.settle()
		holder.powerOff()
		n.run(1700 * time.Millisecond)
		n.stays(others[0])()
	})
}

func TestHalfOfTheServersNeitherTakeNorReleaseTheAddress(t *testing.T) {
	simulate(t, []int{2}, func(n *network, holder *host) {
		other := n.others(holder)[0]
		other.powerOff()
		n.run(10*time.Second, n.stays(holder))

		other.start(Serving)
		holder.powerOff()
		n.run(10 * time.Second)
		if n.holds(other) {
			n.Error("one of two servers took the address, as it would in a partition")
		}
	})
}

func TestARestoredBackupDoesNotStealTheAddress(t *testing.T) {
	d, now, original := newDecider(address), time.Unix(1e9, 0), mac{2, 9}
	for i := range 1000 {
		o := observation{now: now.Add(time.Duration(i) * tick), mac: mac{2, 1}, fitness: Serving}
		if i == 1 { // later, the original cluster fails over or reboots
			o.responses = []response{{address, original}}
		}
		if d.step(o).take {
			t.Fatalf("step %d took the address of another machine", i)
		}
	}
}

func TestRandomFailuresEndWithOneHolder(t *testing.T) {
	simulate(t, []int{2, 3, 4, 5}, func(n *network, _ *host) {
		for range 12 {
			h := n.others(nil)[0]
			switch n.random.IntN(6) {
			case 0:
				h.powerOff()
			case 1:
				h.start(Fitness(n.random.IntN(int(Stopping)) + 1))
			case 2:
				h.stalled = n.now.Add(time.Duration(n.random.IntN(100)) * tick)
			case 3:
				h.decider = nil
			default: // a partition of one host, in either direction
				clear(n.cut)
				inbound := n.random.IntN(2) == 0
				n.partition(h, n.others(h), inbound, !inbound || n.random.IntN(2) == 0)
			}
			n.run(5 * time.Second)
			n.run(time.Duration(n.random.IntN(50))*tick, n.atMostOneHolder)
		}

		clear(n.cut)
		for _, h := range n.hosts {
			h.start(Serving)
		}
		n.run(announcePause)
		n.settle()
	})
}
