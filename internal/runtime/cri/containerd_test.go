package cri

import (
	"slices"
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"
)

func TestHandlerRuncIsBuiltInUnlessConfigured(t *testing.T) {
	for _, want := range [][]string{nil, {"/usr/sbin/runc"}} {
		s := &Service{}
		if want != nil {
			s.cfg.Handlers = map[string][]string{"runc": want}
		}
		if got, err := s.ociRuntime("runc"); err != nil || !slices.Equal(got, want) {
			t.Errorf("command = %v, %v; want %v", got, err, want)
		}
		if all := s.handlers(); len(all) != 2 || all[1].Name != "runc" {
			t.Errorf("handlers = %v", all)
		}
	}
}

func TestExecWithTerminalReplacesTERM(t *testing.T) {
	c := &container{}
	c.record.Process = &specs.Process{Env: []string{"TERM=dumb", "A=a"}}
	if got := execProcess(c, nil, true).Env; !slices.Equal(got, []string{"A=a", "TERM=xterm"}) {
		t.Errorf("with a terminal: %v", got)
	}
	if got := execProcess(c, nil, false).Env; !slices.Equal(got, []string{"TERM=dumb", "A=a"}) {
		t.Errorf("without a terminal: %v", got)
	}
}
