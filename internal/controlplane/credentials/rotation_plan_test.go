package credentials

import (
	"strings"
	"testing"
)

func TestDecide(t *testing.T) {
	const trusting, signing = 4, 5
	state := func(epoch uint, change func(*rotationObservation)) rotationObservation {
		o := rotationObservation{
			epoch: epoch, ca: "new", servers: []string{"a", "b"}, reports: map[string]rotationReport{"a": {Epoch: epoch}, "b": {Epoch: epoch}},
			nodes: []nodeState{{"n", true, "new"}},
		}
		if change != nil {
			change(&o)
		}
		return o
	}
	offlineNode := func(o *rotationObservation) { o.nodes[0] = nodeState{"n", false, "old"} }
	for _, c := range []struct {
		name     string
		o        rotationObservation
		r        RotationRequest
		advance  bool
		holdouts string
	}{
		{"nothing begins by itself", state(3, nil), ContinueRotation, false, ""},
		{"nothing to retire", state(3, nil), ForceRetire, false, ""},
		{"begin", state(3, nil), Rotate, true, ""},
		{"all servers trust", state(trusting, nil), ContinueRotation, true, ""},
		{"a live server lags", state(trusting, func(o *rotationObservation) {
			o.reports["b"] = rotationReport{Epoch: 3}
		}), ForceRetire, false, "server b"},
		{"a server has not reported", state(trusting, func(o *rotationObservation) {
			delete(o.reports, "b")
		}), ContinueRotation, false, "server b"},
		{"a server is down", state(trusting, func(o *rotationObservation) {
			o.servers, o.reports["b"] = o.servers[:1], rotationReport{}
		}), ContinueRotation, true, ""},
		{"an offline node does not delay signing", state(trusting, offlineNode), ContinueRotation, true, ""},
		{"nothing retires by itself", state(signing, nil), ContinueRotation, false, ""},
		{"rotate does not retire", state(signing, nil), Rotate, false, ""},
		{"retire", state(signing, nil), Retire, true, ""},
		{"offline node", state(signing, offlineNode), Retire, false, "node n"},
		{"offline node, forced", state(signing, offlineNode), ForceRetire, true, "node n"},
		{"kubeconfig", state(signing, func(o *rotationObservation) {
			o.credentials = []credentialState{{id: "c", user: "alice"}}
		}), Retire, false, "kubeconfig c (alice)"},
		{"token Secret", state(signing, func(o *rotationObservation) { o.tokenSecrets = []string{"ci/t"} }), Retire, false, "token Secret ci/t"},
		{"client", state(signing, func(o *rotationObservation) {
			o.reports["a"], o.reports["b"] = rotationReport{Epoch: signing, Users: []string{"bob"}},
				rotationReport{Epoch: signing, Users: []string{"bob"}}
		}), Retire, false, "client bob"},
	} {
		advance, holdouts := decideRotation(c.o, c.r)
		var names []string
		for _, h := range holdouts {
			names = append(names, h.Kind+" "+h.Name)
		}
		if got := strings.Join(names, ", "); advance != c.advance || got != c.holdouts {
			t.Errorf("%s: advance %t with holdouts %q, want %t with %q", c.name, advance, got, c.advance, c.holdouts)
		}
	}
}
