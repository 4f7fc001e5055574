package netdump

import (
	"errors"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestConsistent(t *testing.T) {
	other := errors.New("other")
	for _, c := range []struct {
		responses []error // the last one repeats
		want      error
		reads     int
	}{
		{[]error{nil}, nil, 1},
		{[]error{netlink.ErrDumpInterrupted, netlink.ErrDumpInterrupted, nil}, nil, 3},
		{[]error{other}, other, 1},
		{[]error{netlink.ErrDumpInterrupted}, netlink.ErrDumpInterrupted, attempts},
	} {
		reads := 0
		list, err := Consistent(func() ([]int, error) {
			reads++
			return []int{reads}, c.responses[min(reads, len(c.responses))-1]
		})
		if !errors.Is(err, c.want) || reads != c.reads || list[0] != reads {
			t.Errorf("%v: %v, %v after %d reads", c.responses, list, err, reads)
		}
	}
}
