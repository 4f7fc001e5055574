package cri

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

func TestReadListeners(t *testing.T) {
	const listening, connected, bound = "0: 0100007F:1F90 00000000:0000 0A\n", "1: 0100007F:0001 0100007F:1F90 01\n", "2: 00000000:0035 00000000:0000 07\n"
	for name, c := range map[string]struct{ tcp, tcp6, udp, want string }{
		"dual-stack":       {listening, "0: 00000000000000000000000001000000:0050 0:0 0A\n", connected + bound, "map[TCP:[127.0.0.1:8080 [::1]:80] UDP:[0.0.0.0:53]]"},
		"many connections": {listening + strings.Repeat(connected, maxSockets), "", "", "map[TCP:[127.0.0.1:8080] UDP:[]]"},
		"at the limit":     {"", "", strings.Repeat(bound, maxSockets), "map[TCP:[] UDP:[0.0.0.0:53]]"},
		"past the limit":   {"", "", strings.Repeat(connected, maxSockets) + bound, "map[TCP:[]]"},
		"malformed":        {listening, "0:\n", "", "map[UDP:[]]"},
	} {
		table := func(rows string) *fstest.MapFile { return &fstest.MapFile{Data: []byte("header\n" + rows)} }
		if got := fmt.Sprint(readListeners(fstest.MapFS{"tcp": table(c.tcp), "tcp6": table(c.tcp6), "udp": table(c.udp)})); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func FuzzParseSocketAddress(f *testing.F) {
	for _, seed := range []string{"", ":1", "01:1", "0100007F:1F90", "0100007F0100007F:1", "0000000000000000FFFF00000100007F:0050"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, digits := parseSocketAddress(text), strings.Index(text, ":")
		if got.Addr().Is4In6() || got.IsValid() && digits != 8 && digits != 32 {
			t.Errorf("%q: got %s", text, got)
		}
	})
}
