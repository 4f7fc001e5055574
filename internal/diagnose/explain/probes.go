package explain

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/proa-project/proa/internal/cluster/control"
)

// unready returns a finding for each running container that has not passed its startup or readiness probe.
func (a *Report) unready() (out []Finding) {
	if a.Pod.Status.Phase != v1.PodRunning && a.Pod.Status.Phase != v1.PodPending {
		return nil
	}
	for _, s := range statuses(a.Pod) {
		c := container(a.Pod, s.Name)
		if s.State.Running == nil || s.Ready || c == nil {
			continue
		}
		kind, probe := "Readiness", c.ReadinessProbe
		if c.StartupProbe != nil && (s.Started == nil || !*s.Started) {
			kind, probe = "Startup", c.StartupProbe
		}
		if probe == nil {
			continue
		}
		f, failed := probed(s, kind, probe, a.Explanation)
		if failed {
			a.checkProbePort(&f, c, probe)
		}
		// Report a failing readiness probe as an error after a grace period. Do not do so for a startup probe, which is
		// expected to fail while the container is starting.
		if kind == "Readiness" && (failed || a.Explanation == nil) && a.Pod.DeletionTimestamp == nil {
			firstResult := (time.Duration(probe.InitialDelaySeconds) + time.Duration(probe.PeriodSeconds)) * time.Second
			f.Severity = After(firstResult+Patience, s.State.Running.StartedAt.Time, a.Now, Error)
		}
		out = append(out, f)
	}
	return out
}

// probed returns the finding for a container that has not passed a probe. The boolean result is true if the node
// reported a failed attempt, and false if no result is known.
func probed(s v1.ContainerStatus, kind string, probe *v1.Probe, e *control.Explanation) (f Finding, failed bool) {
	f = Finding{Subject: s.Name, Reason: NotReady, Severity: Progress, What: "is not ready", Since: s.State.Running.StartedAt.Time, Remedy: probeRequirement(probe, kind)}
	if kind == "Startup" {
		f.What = "has not started up"
	}
	its := "its " + strings.ToLower(kind) + " probe"
	if e == nil {
		f.Because = its + " has not passed"
		return f, false
	}
	f.Because = its + " has no result yet"
	for _, span := range e.Spans {
		if span.Lane == s.Name && span.Kind == "ready" && span.To.After(f.Since) {
			f.Since = span.To // count from when the container was last ready
		}
	}
	for _, p := range e.Probes {
		switch output := strings.TrimSpace(p.Output); {
		case p.Container != s.Name || p.Kind != kind:
		case p.Verdict == "Failure":
			f.Because, failed = fmt.Sprintf("%s failed (%d in a row, threshold %d): %s", its, p.Run, p.Threshold, output), true
		case p.Verdict == "":
			f.Because, failed = its+" has not passed yet: "+output, true
		}
	}
	return f, failed
}

// checkProbePort compares the port of a failing probe with the sockets on which the pod listens.
func (a *Report) checkProbePort(f *Finding, c *v1.Container, probe *v1.Probe) {
	var target intstr.IntOrString
	switch {
	case probe.HTTPGet != nil && probe.HTTPGet.Host == "":
		target = probe.HTTPGet.Port
	case probe.TCPSocket != nil && probe.TCPSocket.Host == "":
		target = probe.TCPSocket.Port
	case probe.GRPC != nil:
		target = intstr.FromInt32(probe.GRPC.Port)
	default:
		return
	}
	port := ResolvePort(target, v1.ProtocolTCP, *c)
	if port == 0 {
		f.Remedy = fmt.Sprintf("the container has no port named %q: add it to its ports, or use a number in the probe", target.StrVal)
		return
	}
	if a.status(c.Name).State.Running == nil {
		return // the container is not running, so any sockets belong to other containers
	}
	if closed, found := CheckPort(a.Listeners, v1.ProtocolTCP, port, "the probe's port"); found {
		f.Because += "\n" + closed.Because
		if closed.Reason != NotListening {
			f.Reason, f.Remedy = closed.Reason, closed.Remedy
		}
	}
}

// loopbackOnly reports a ready pod that listens only on loopback addresses, which other pods cannot reach.
func (a *Report) loopbackOnly() []Finding {
	sockets := a.Listeners[string(v1.ProtocolTCP)]
	if len(sockets) == 0 || readiness(a.Pod) != "ready" || slices.ContainsFunc(sockets, func(s netip.AddrPort) bool { return !s.Addr().IsLoopback() }) {
		return nil
	}
	f, _ := CheckPort(a.Listeners, v1.ProtocolTCP, int32(sockets[0].Port()), "")
	f.Severity, f.What, f.Remedy = Info, "accepts no connections from other pods", "if it should, "+f.Remedy
	return []Finding{f}
}

// ResolvePort returns the number of a port, or 0 if it is a name that none of the containers declares.
func ResolvePort(port intstr.IntOrString, protocol v1.Protocol, containers ...v1.Container) int32 {
	if port.Type == intstr.Int {
		return port.IntVal
	}
	for i := range containers {
		for _, p := range containers[i].Ports {
			if p.Name == port.StrVal && p.Protocol == protocol {
				return p.ContainerPort
			}
		}
	}
	return 0
}

// CheckPort reports whether a port is known to be closed on the pod's IP address. If so, it also returns a finding with
// the Reason, Because and Remedy fields set. The field argument names the setting that the user should correct.
func CheckPort(listeners control.Listeners, protocol v1.Protocol, port int32, field string) (f Finding, closed bool) {
	sockets, known := listeners[string(protocol)]
	var loopback netip.AddrPort
	var others []string
	for _, s := range sockets {
		switch {
		case int32(s.Port()) != port && s.Addr().IsLoopback():
			others = append(others, s.String()+" (unreachable from outside the pod)")
		case int32(s.Port()) != port:
			others = append(others, s.String())
		case !s.Addr().IsLoopback():
			return f, false
		case !loopback.IsValid():
			loopback = s
		}
	}
	switch {
	case loopback.IsValid():
		f.Reason, f.Because = LoopbackOnly, fmt.Sprintf("the pod listens only on %s, which is unreachable from outside the pod", loopback)
		f.Remedy = fmt.Sprintf("make the process listen on 0.0.0.0:%d", port)
	case len(others) > 0:
		f.Reason, f.Because = "WrongPort", fmt.Sprintf("nothing listens on %s port %d; the pod listens on %s", protocol, port, Enumerate(others))
		f.Remedy = fmt.Sprintf("correct %s, or make the process listen on port %d", field, port)
	default:
		f.Reason, f.Because = NotListening, fmt.Sprintf("nothing in the pod listens on any %s port", protocol)
		f.Remedy = fmt.Sprintf("check the protocol, and that the container's command starts a server on port %d", port)
	}
	return f, known
}
