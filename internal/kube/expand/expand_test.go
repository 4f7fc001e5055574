package expand

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

var variables = From(map[string]string{"A": "1", "EMPTY": "", "REF": "$(A)"}, map[string]string{"A": "hidden", "B": "2"})

var examples = map[string]string{
	"":               "",
	"x$(A)y$(B)":     "x1y2",
	"<$(EMPTY)>":     "<>",
	"$(REF)":         "$(A)",
	"$$(A) $$$(A)":   "$(A) $1",
	"$(NO) $() $A $": "$(NO) $() $A $",
	"$(echo $$) $$":  "$(echo $$) $",
	"$(x $(A))":      "$(x $(A))",
	") $(A $$":       ") $(A $",
}

func TestString(t *testing.T) {
	for text, want := range examples {
		if got, err := String(text, variables, len(want)); err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
		if _, err := String(text, variables, len(want)-1); want != "" && !errors.Is(err, ErrTooLarge) {
			t.Errorf("%q, one byte over the limit: got %v", text, err)
		}
	}
}

func TestWordsOfACommandShareOneLimit(t *testing.T) {
	large := From(map[string]string{"A": strings.Repeat("x", MaxExecSize/4)})
	if _, err := Command(slices.Repeat([]string{"$(A)"}, 4), large); err != nil {
		t.Error(err)
	}
	if _, err := Command(slices.Repeat([]string{"$(A)"}, 5), large); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
}

// Doubling every $ protects any text from expansion, and undefined variables never make a text grow.
func FuzzString(f *testing.F) {
	for text := range examples {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := String(strings.ReplaceAll(text, "$", "$$"), variables, len(text)); err != nil || got != text {
			t.Errorf("escaped %q became %q, %v", text, got, err)
		}
		if _, err := String(text, From(), len(text)); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	})
}
