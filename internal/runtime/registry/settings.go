package registry

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/loopback"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/hostnet"
)

// portFile and ownerFile store the registry's port and its owner's UID.
const portFile, ownerFile = "port", "owner"

// portCandidates is how many ports a new registry tries.
const portCandidates = 100

func dir(l layout.Layout) string { return filepath.Join(l.Images(), "registry") }

// HasImages reports whether the host's registry has a repository.
func HasImages(l layout.Layout) bool {
	repositories, _ := os.ReadDir(filepath.Join(dir(l), "repositories")) // a host without a registry has none
	return len(repositories) > 0
}

// readNumber returns the integer in file, or 0 if the file is missing or unreadable.
func readNumber(l layout.Layout, file string) (n int) {
	_ = atomicfile.ReadJSON(filepath.Join(dir(l), file), &n)
	return n
}

func writeNumber(l layout.Layout, file string, n int) error {
	if readNumber(l, file) == n {
		return nil
	}
	return atomicfile.Write(filepath.Join(dir(l), file), fmt.Appendln(nil, n), 0o600)
}

// SetOwner gives a user access to an open registry, in place of the previous owner. It applies to new connections.
func SetOwner(l layout.Layout, uid int) error { return writeNumber(l, ownerFile, uid) }

func (c Config) binder() hostnet.LocalBinder {
	return hostnet.LocalBinder{Socket: c.Socket, Held: c.Held}
}

// listen binds the registry's port. If the port saved by an earlier run is now taken, listen fails instead of choosing
// another, because image names such as localhost:PORT/app contain the port.
func listen(c Config) (listeners loopback.Listeners, port int, err error) {
	first, count := c.Port, 1
	if previous := readNumber(c.Layout, portFile); c.AnyPort && previous != 0 {
		first = previous
	} else if c.AnyPort {
		count = portCandidates
	}
	for port = first; port < min(first+count, 1<<16); port++ {
		if listeners, err = loopback.Listen(c.binder(), port); !errors.Is(err, syscall.EADDRINUSE) {
			return listeners, port, err
		}
	}
	return nil, 0, fmt.Errorf("port %d is in use: stop the process or cluster that uses it, or choose another with --registry=PORT", first)
}
