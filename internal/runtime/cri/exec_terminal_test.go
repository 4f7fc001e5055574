package cri

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"k8s.io/cri-streaming/pkg/streaming/remotecommand"

	"github.com/proa-project/proa/internal/runtime/keeper"
)

func TestEmptyWindowsDoNotResizeTheTerminal(t *testing.T) {
	sent := []remotecommand.TerminalSize{{}, {Width: 80}, {Height: 24}, {Width: 1, Height: 2}}
	sizes, applied := make(chan remotecommand.TerminalSize), make(chan keeper.WindowSize, len(sent))
	defer resizeBy(slog.New(slog.DiscardHandler), sizes, func(size keeper.WindowSize) error { applied <- size; return nil })()
	for _, size := range sent {
		sizes <- size
	}
	if got, want := <-applied, (keeper.WindowSize{Width: 1, Height: 2}); got != want {
		t.Errorf("first size = %+v, want %+v", got, want)
	}
}

func TestFailedResizesAreLoggedOnce(t *testing.T) {
	var log strings.Builder
	sizes, calls := make(chan remotecommand.TerminalSize), 0
	fail := func(keeper.WindowSize) error { calls++; return errors.New("keeper is down") }
	defer resizeBy(slog.New(slog.NewTextHandler(&log, nil)), sizes, fail)()
	for range 3 {
		sizes <- remotecommand.TerminalSize{Width: 80, Height: 24}
	}
	sizes <- remotecommand.TerminalSize{} // received only after the last resize has finished
	if calls != 3 || strings.Count(log.String(), "keeper is down") != 1 {
		t.Errorf("%d resizes logged %q, want 3 resizes and one entry", calls, log.String())
	}
}
