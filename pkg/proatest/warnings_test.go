package proatest

import (
	"fmt"
	"slices"
	"testing"
)

func TestWarningsSpanWrites(t *testing.T) {
	var w warnings
	fmt.Fprint(&w, "a log line\nWarn")
	fmt.Fprint(&w, "ing: one\nno Warning: here\nWarning: two\n")
	if got := w.all(); !slices.Equal(got, []string{"Warning: one", "Warning: two"}) {
		t.Errorf("got %q", got)
	}
}
