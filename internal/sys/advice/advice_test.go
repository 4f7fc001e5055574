package advice

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestCommandsAreRenderedThroughWrappingErrors(t *testing.T) {
	inner := Errorf("%w in %s: run %s", io.EOF, "`proa down` 100%s", Run("down"))
	err := fmt.Errorf("start: %w", errors.Join(Errorf("%w, then %s", inner, Run("up")), Errorf("see %s", See("status"))))
	for reader, want := range map[Reader]string{
		{}:                              "start: EOF in `proa down` 100%s: run `proa down`, then `proa up`\nsee `proa status`",
		{Sudo: true, Flag: " --name a"}: "start: EOF in `proa down` 100%s: run `sudo proa down --name a`, then `sudo proa up --name a`\nsee `proa status --name a`",
	} {
		if got := reader.Render(err); got != want {
			t.Errorf("%+v:\n got %q\nwant %q", reader, got, want)
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Error("the cause is lost")
	}
}
