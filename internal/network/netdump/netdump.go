// Package netdump reads lists of links, addresses and routes from the kernel while other programs
// change them.
package netdump

import (
	"errors"

	"github.com/vishvananda/netlink"
)

// attempts bounds the repetitions. On a busy machine one list in some thousands is interrupted.
const attempts = 20

// Consistent returns the list that read returns. It reads again if a change has interrupted the kernel, since
// the list may lack entries then.
func Consistent[T any](read func() ([]T, error)) (list []T, err error) {
	for range attempts {
		if list, err = read(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return list, err
}
