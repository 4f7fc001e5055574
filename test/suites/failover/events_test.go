package failover

import (
	"flag"
	"fmt"
	"time"

	"github.com/proa-project/proa/test/lib/site"
)

var hardship = flag.Duration("hardship", 10*time.Minute, "how long starvation and packet loss last")

// eventKind determines which failed requests an event excuses.
type eventKind int

const (
	outage   eventKind = iota // those within a limit
	planned                   // none
	harmless                  // all: it only must not get a host taken for dead
)

// event is something that happens to a host.
type event struct {
	name string
	kind eventKind
	// silences is set if the host's kernel stops responding. Otherwise no host may be taken for dead.
	silences bool
	run      func(s *scene, h *site.Host) (undo func())
}

var unplugged = event{"unplugged", outage, true, drop(100, 100)}

var events = []event{
	{"power-off", outage, true, powerOff},
	unplugged,
	{"deaf", outage, true, drop(100, 0)},
	{"mute", outage, true, drop(0, 100)},
	{"down", planned, true, down},
	{"reboot", planned, true, reboot},
	{"restart", planned, false, restart},
	{"kill", planned, false, kill},
	{"starvation", harmless, false, starve},
	{"loss", harmless, false, lose},
}

func up(s *scene, h *site.Host) func() {
	return func() {
		s.Must(h, "proa up")
		s.Started(h)
	}
}

func powerOff(s *scene, h *site.Host) func() {
	s.PowerOff(h)
	return up(s, h)
}

func drop(inbound, outbound int) func(*scene, *site.Host) func() {
	return func(s *scene, h *site.Host) func() {
		s.Check(h.Drop(inbound, outbound))
		return func() { s.Check(h.Heal()) }
	}
}

func down(s *scene, h *site.Host) func() {
	s.Must(h, "proa down")
	return up(s, h)
}

// reboot shuts the host down as systemd does, which it lacks. A script stands in for systemctl.
func reboot(s *scene, h *site.Host) func() {
	const shutDown = `sh -ec 'systemctl=$(dirname $(command -v proa))/systemctl
printf "#!/bin/sh\necho stopping\n" >$systemctl; chmod +x $systemctl; mkdir -p /run/systemd/system
kill %d; while [ -e /proc/%[1]d/exe ]; do sleep 0.1; done; rm $systemctl'`
	s.Must(h, fmt.Sprintf(shutDown, s.PID(h)))
	return powerOff(s, h)
}

func restart(s *scene, h *site.Host) func() {
	s.Must(h, "proa restart")
	return func() {}
}

func kill(s *scene, h *site.Host) func() {
	s.Must(h, fmt.Sprint("kill -9 ", s.PID(h)))
	return up(s, h)
}

// starve lets the host's proa run for a tenth of the time, with pauses that exceed its patience with other hosts.
// Signals do that without loading the processors that all hosts share.
func starve(s *scene, h *site.Host) func() {
	const script = `sh -c 'for _ in $(seq %d); do kill -STOP %d; sleep 2.7; kill -CONT %[2]d; sleep 0.3; done'`
	const cycle, cycles = 3 * time.Second, 10
	pid := s.PID(h)
	for end := time.Now().Add(*hardship); time.Now().Before(end); {
		s.Must(h, fmt.Sprintf(script, min(cycles, 1+time.Until(end)/cycle), pid))
	}
	return func() {}
}

func lose(s *scene, h *site.Host) func() {
	undo := drop(10, 10)(s, h)
	s.watch(*hardship)
	return undo
}
