package printable

import "testing"

func TestControlCharactersAreEscaped(t *testing.T) {
	for _, c := range []struct{ text, line, block string }{
		{`größe → 'a' \n`, `größe → 'a' \n`, `größe → 'a' \n`},
		{"\x1b[2Jx\a", `\x1b[2Jx\a`, `\x1b[2Jx\a`},
		{"a\r\n\tb\rc", `a\r\n\tb\rc`, "a\n\tb\\rc"},
		{"\u009b2J\x9b\x7f\x00", `\u009b2J\x9b\x7f\x00`, `\u009b2J\x9b\x7f\x00`},
		{"a\u202eb", `a\u202eb`, `a\u202eb`},
	} {
		if got := Line(c.text); got != c.line || Line(got) != got {
			t.Errorf("Line(%q) = %q, want %q", c.text, got, c.line)
		}
		if got := Block(c.text); got != c.block {
			t.Errorf("Block(%q) = %q, want %q", c.text, got, c.block)
		}
	}
}

func TestTruncateCutsBetweenCharacters(t *testing.T) {
	for text, want := range map[string]string{"123456": "123456", "1234567": "123...", "12→→": "12..."} {
		if got := Truncate(text, 6); got != want {
			t.Errorf("Truncate(%q) = %q, want %q", text, got, want)
		}
	}
}
