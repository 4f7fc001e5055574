package procstat

import (
	"os"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	const zeros = " 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0"
	for _, c := range []struct {
		text string
		want Process
		ok   bool
	}{
		{"7 (a) (b) Z 1" + zeros + " 500 0 0 0 0 0 4096" + zeros + " 0 0 0 0 0 0 256 \n", Process{"a) (b", 'Z', 1, 500, 4096, 256}, true},
		{"7 (sh) S 1" + zeros + " 500", Process{}, false},
		{"7 sh S 1", Process{}, false},
		{"", Process{}, false},
	} {
		if got, err := parse(c.text); got != c.want || (err == nil) != c.ok {
			t.Errorf("%q: got %+v, %v", c.text, got, err)
		}
	}
}

func TestRead(t *testing.T) {
	p, err := Read(os.Getpid())
	if err != nil || p.Parent != os.Getppid() || !strings.HasPrefix(os.Args[0][strings.LastIndexByte(os.Args[0], '/')+1:], p.Name) {
		t.Errorf("got %+v, %v", p, err)
	}
	if _, err := Read(1 << 30); err == nil {
		t.Error("a process that can't exist was found")
	}
}
