// Package netdump reads consistent netlink dumps of links, addresses and routes while other processes modify them.
package netdump

import (
	"errors"

	"github.com/vishvananda/netlink"
)

// attempts limits retries. On a busy host, about one dump in a few thousand is interrupted.
const attempts = 20

// Consistent returns the result of read. It retries if a concurrent change interrupted the dump, which may then be
// incomplete.
func Consistent[T any](read func() ([]T, error)) (list []T, err error) {
	for range attempts {
		if list, err = read(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return list, err
}
