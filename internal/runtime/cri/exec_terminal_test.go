package cri

import (
	"testing"

	"k8s.io/cri-streaming/pkg/streaming/remotecommand"

	"github.com/proa-project/proa/internal/runtime/keeper"
)

func TestEmptyWindowsDoNotResizeTheTerminal(t *testing.T) {
	sent := []remotecommand.TerminalSize{{}, {Width: 80}, {Height: 24}, {Width: 1, Height: 2}}
	sizes, applied := make(chan remotecommand.TerminalSize), make(chan keeper.WindowSize, len(sent))
	defer resizeBy(sizes, func(size keeper.WindowSize) error { applied <- size; return nil })()
	for _, size := range sent {
		sizes <- size
	}
	if got, want := <-applied, (keeper.WindowSize{Width: 1, Height: 2}); got != want {
		t.Errorf("first size = %+v, want %+v", got, want)
	}
}
