package liveness

import (
	"slices"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/kube/standing"
)

// The limits of an outage, on a clean path and on a lossy one.
const target, required = time.Second, 3 * time.Second

func TestTrafficLeavesAHostThatLosesPowerAndReturnsAfterTheHoldDown(t *testing.T) {
	for _, hosts := range []int{2, 3, 4, MaxWatched + 1} {
		simulate(t, hosts, hosts, func(w *world) {
			victim := w.last()
			victim.off = true
			w.within(target, "all avoid the host", w.allAvoid(victim))
			w.expectAgreed(standing.Report{victim.Name: standing.Silent})
			if w.hosts[0].detector.view.CutOff {
				w.Error("a survivor suspects itself")
			}

			victim.off = false
			if w.until(firstHoldDown, w.allGood) {
				w.Error("the host is back before the end of its hold-down")
			}
			w.within(time.Second, "the host is back", w.allGood)
		})
	}
}

func TestAHostThatIsCutOffSuspectsItself(t *testing.T) {
	for _, direction := range []struct{ in, out bool }{{true, true}, {true, false}, {false, true}} {
		simulate(t, 3, 3, func(w *world) {
			victim := w.last() // it still reaches the API, as if only the tunnel were blocked
			w.drops = func(from, to *host) bool { return direction.out && from == victim || direction.in && to == victim }
			w.within(target, "all avoid the host", w.allAvoid(victim))
			w.within(target, "the host suspects itself", func() bool { return victim.detector.view.CutOff })
			w.run(5 * time.Second)
			w.expectAgreed(standing.Report{victim.Name: standing.Silent})

			w.heal()
			w.within(target, "the suspicion ends", func() bool { return !victim.detector.view.CutOff })
			w.within(firstHoldDown+time.Second, "the host is back", w.allGood)
			if victim.writes > 0 {
				w.Errorf("the host has written %d reports, want none", victim.writes)
			}
		})
	}
}

func TestAFailedSwitchChangesNoEndpointSlice(t *testing.T) {
	simulate(t, 4, 4, func(w *world) {
		w.drops = func(_, _ *host) bool { return true }
		w.run(5 * time.Second)

		// One host does not return.
		w.last().off = true
		w.heal()
		w.run(firstHoldDown + 2*time.Second)
		w.expectAgreed(standing.Report{w.last().Name: standing.Silent})
		if w.sliceChanges != 1 {
			w.Errorf("EndpointSlices changed %d times, want once", w.sliceChanges)
		}
	})
}

func TestABrokenPathChangesOnlyTheRulesOfItsEnds(t *testing.T) {
	for _, hosts := range []int{2, 3, 5} {
		simulate(t, hosts, hosts, func(w *world) {
			a, b := w.hosts[0], w.last()
			w.drops = func(from, to *host) bool { return from == a && to == b }
			w.run(target)
			w.expectAgreed(nil)
			for _, h := range w.hosts {
				if isEnd := h == a || h == b; isEnd != (len(h.detector.view.Lost) == 1) {
					w.Errorf("%s avoids %v, with a broken path from %s to %s", h.Name, h.detector.view.Lost, a.Name, b.Name)
				}
			}
		})
	}
}

func TestPacketLossKillsNobody(t *testing.T) {
	simulate(t, 4, 4, func(w *world) {
		// About once a minute, lost ARP packets also interrupt a host for one or two seconds.
		var blocked *host
		w.drops = func(from, _ *host) bool { return from == blocked || w.random.IntN(10) == 0 }
		for range 10 {
			w.run(time.Minute)
			blocked = w.hosts[w.random.IntN(len(w.hosts))]
			w.run(time.Duration(1+w.random.IntN(2)) * time.Second)
			blocked = nil
		}
		w.run(5 * time.Second)
		w.expectNoVerdicts()

		w.last().off = true
		w.within(required, "all avoid the host", w.allAvoid(w.last()))
	})
}

func TestLongRoundTripsKillNobody(t *testing.T) {
	simulate(t, 3, 3, func(w *world) {
		for _, milliseconds := range []int{150, 500, 900, 20} {
			w.latency = time.Duration(milliseconds) * time.Millisecond
			w.run(20 * time.Second)
		}
		w.expectNoVerdicts()
	})
}

func TestAStarvedObserverKillsNobody(t *testing.T) {
	simulate(t, 3, 3, func(w *world) {
		w.latency = 20 * time.Millisecond
		w.drops = func(_, _ *host) bool { return w.random.IntN(10) == 0 }
		for end := w.now.Add(10 * time.Minute); w.now.Before(end); {
			w.hosts[0].paused = true
			w.run(time.Duration(w.random.IntN(5000)) * time.Millisecond)
			w.hosts[0].paused = false
			w.run(time.Duration(1+w.random.IntN(5)) * tick)
		}
		w.expectNoVerdicts()
	})
}

func TestAFlappingHostDoesNotMakeEndpointsFlap(t *testing.T) {
	// Each period that exceeds the hold-down lets the host return once, and doubles the hold-down.
	for period, limit := range map[time.Duration]int{2 * time.Second: 1, 9 * time.Second: 1, 15 * time.Second: 3, 50 * time.Second: 7} {
		simulate(t, 3, 3, func(w *world) {
			victim := w.last()
			for end := w.now.Add(8 * time.Minute); w.now.Before(end); {
				victim.offline = true
				w.drops = func(from, to *host) bool { return from == victim || to == victim }
				w.run(2 * time.Second)
				victim.offline = false
				w.heal()
				w.run(period)
			}
			if rules := w.hosts[0].changes; rules > limit || w.sliceChanges > limit {
				w.Errorf("up for %v: rules changed %d times, and EndpointSlices %d, want at most %d", period, rules, w.sliceChanges, limit)
			}

			w.within(longestHoldDown, "the host is back", w.allGood)
			w.run(fallMemory + time.Second)
			victim.off = true
			w.run(target)
			victim.off = false
			w.within(firstHoldDown+time.Second, "the flaps are forgotten", w.allGood)
		})
	}
}

func TestPlannedStopsNeitherLengthenTheHoldDownNorCutANodeOff(t *testing.T) {
	simulate(t, 3, 1, func(w *world) {
		observer := w.hosts[0]
		for _, h := range w.hosts[1:] {
			h.Stopping = true
		}
		observer.detector.setPeers(w.peersOf(observer))
		for range 3 {
			w.drops = func(_, _ *host) bool { return true }
			w.run(target)
			if view := observer.detector.view; view.CutOff || len(view.Lost) != 2 {
				w.Errorf("got %+v, want two lost peers and no suspicion", view)
			}
			w.heal()
			w.within(firstHoldDown+time.Second, "the hosts are back", w.allGood)
		}
	})
}

func TestALiarTakesNobodysTraffic(t *testing.T) {
	for _, hosts := range []int{2, 3, 40} {
		simulate(t, hosts, hosts, func(w *world) {
			liar := w.last()
			liar.lies = true
			for range 20 {
				report := standing.Report{}
				for range 10 {
					report[w.hosts[w.random.IntN(hosts)].Name] = standing.Silent
				}
				w.write(liar, report)
				w.run(100 * time.Millisecond)
			}
			w.expectNoVerdicts()
			if w.sliceChanges > 0 {
				w.Errorf("EndpointSlices changed %d times, want never", w.sliceChanges)
			}
		})
	}
}

func TestAPeerThatHasNeverRespondedIsNotDead(t *testing.T) {
	simulate(t, 3, 0, func(w *world) {
		w.drops = func(_, to *host) bool { return to == w.last() }
		w.start(w.hosts...)
		w.run(time.Minute)
		w.expectNoVerdicts()
	})
}

func TestNodesOfThePreviousReleaseAreProbedButDoNotReport(t *testing.T) {
	for detectors, want := range map[int]standing.Standing{1: standing.Good, 2: standing.Silent} {
		simulate(t, 4, detectors, func(w *world) {
			w.last().off = true
			w.within(target, "the upgraded nodes avoid the host", w.allAvoid(w.last()))
			if got := w.agreed[w.last().Name].Standing; got != want {
				w.Errorf("with %d upgraded nodes, EndpointSlices call the host %v, want %v", detectors, got, want)
			}
		})
	}
}

func TestARestartForgetsNothing(t *testing.T) {
	simulate(t, 4, 4, func(w *world) {
		observer, early, late := w.hosts[0], w.hosts[1], w.hosts[2]
		early.off = true
		w.run(target)
		late.off = true
		w.restart(observer)
		if view := observer.detector.view; !view.Silent(early.Name) || view.Report[early.Name] != standing.Silent {
			w.Errorf("got %+v after the restart, want %s to be silent and reported", view, early.Name)
		}
		w.within(target, "all avoid the host that failed during the restart", w.allAvoid(late))
	})
}

func TestProbesThatWereNotSentAreNotMissed(t *testing.T) {
	simulate(t, 2, 1, func(w *world) {
		d := w.hosts[0].detector
		for range 10 * lossyMisses {
			var probes []*peer
			probes, w.now = d.step(w.now, nil)
			d.unsent(probes)
		}
		if len(d.view.Lost) > 0 {
			w.Errorf("got %v, want no lost peers", d.view.Lost)
		}
	})
}

func TestTheIdleCostDoesNotGrowWithTheCluster(t *testing.T) {
	const rounds = 100
	for hosts, perRound := range map[int]int{1: 0, 2: 1, 3: 2, 100: MaxWatched + rotated, 1000: MaxWatched + rotated} {
		simulate(t, hosts, 1, func(w *world) {
			h := w.hosts[0]
			h.probes = 0
			w.run(rounds * roundPeriod)
			if h.probes > rounds*perRound || h.writes > 0 {
				w.Errorf("%d probes in %d rounds and %d writes, want at most %d per round and no write", h.probes, rounds, h.writes, perRound)
			}
		})
	}
}

func TestAFailureAmongAThousandNodes(t *testing.T) {
	simulate(t, 1000, 20, func(w *world) {
		// The witnesses of a node precede it on the ring.
		victim := w.last()
		w.start(victim)
		ring := victim.detector.ring
		for _, p := range ring[len(ring)-witnessed:] {
			w.start(w.byAddr[p.At.Addr()])
		}
		client := w.hosts[1]
		w.run(1000 / rotated * roundPeriod)

		// A node that sends traffic to the victim needs no report.
		client.detector.setInterests(Interests{Busy: []string{victim.Name}})
		victim.off = true
		w.within(target, "the client avoids the host", func() bool { return client.detector.view.Silent(victim.Name) })
		w.within(target, "all have checked the witnesses' reports", w.allAvoid(victim))
		w.expectAgreed(standing.Report{victim.Name: standing.Silent})

		writers := slices.DeleteFunc(slices.Clone(w.running), func(h *host) bool { return h.writes == 0 })
		if len(writers) != witnessed {
			w.Errorf("%d nodes have written a report, want %d", len(writers), witnessed)
		}
	})
}

func TestASilenceIsDatedFromItsFirstLostProbe(t *testing.T) {
	simulate(t, 3, 3, func(w *world) {
		observer, victim := w.hosts[0], w.last()
		expect := func(from time.Time) {
			if got := observer.detector.view.Lost[victim.Name].SilentSince.Sub(from); got < 0 || got > roundPeriod+tick {
				w.Errorf("the silence is dated %v after its start, want at most one round", got)
			}
		}
		for range 2 { // the second is a relapse
			began := w.now
			victim.off = true
			w.run(required)
			expect(began)

			restarted := w.now
			w.restart(observer)
			w.run(target)
			expect(restarted)

			victim.off = false
			w.run(target)
		}
	})
}
