package heldsocket

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"
)

// Group is the part of a Set that one component uses, in one network namespace. The zero value holds nothing.
type Group struct {
	set  *Set
	name string
}

// Group returns the sockets with a name, which has no spaces. Other releases inherit them by that name.
func (s *Set) Group(name string) Group { return Group{s, name} }

// nameOf returns a socket's name in the store, such as "api 127.0.0.1:6443/tcp".
func (g Group) nameOf(network, address string) string { return g.name + " " + address + "/" + network }

// HasPort reports whether the socket with a name is bound to a port. The network is "tcp" or "udp".
func HasPort(name, network string, port uint16) bool {
	return strings.HasSuffix(name, fmt.Sprintf(":%d/%s", port, network))
}

// Bind returns the socket that bind creates at an address, or the inherited one that is there already. The caller
// duplicates it, as net.FileListener does, and then calls done. The port stays bound until Release.
func (g Group) Bind(network string, at netip.AddrPort, bind func() (*os.File, error)) (file *os.File, done func(), err error) {
	if g.set != nil && at.Port() != 0 {
		file, err = g.claim(network, at.String(), at.Port(), bind)
		return file, func() {}, err
	}
	file, err = bind()
	return file, func() { _ = file.Close() }, err
}

// Listen is like Bind, for a function that returns a *net.TCPListener at HOST:PORT.
func (g Group) Listen(host string, port int, listen func(address string) (net.Listener, error)) (net.Listener, error) {
	address := net.JoinHostPort(host, fmt.Sprint(port))
	if g.set == nil {
		return listen(address)
	}

	var fresh net.Listener
	bind := func() (file *os.File, err error) {
		if fresh, err = listen(address); err != nil {
			return nil, err
		}
		if file, err = fresh.(*net.TCPListener).File(); err != nil {
			return nil, errors.Join(err, fresh.Close())
		}
		return file, nil
	}
	if port == 0 { // the next process asks for the port that the kernel has chosen
		file, err := bind()
		if err != nil {
			return nil, err
		}
		chosen := fresh.Addr().(*net.TCPAddr).Port
		g.set.use(g.nameOf("tcp", net.JoinHostPort(host, fmt.Sprint(chosen))), file)
		return fresh, nil
	}

	file, err := g.claim("tcp", address, uint16(port), bind)
	if err != nil {
		return nil, err
	}
	if fresh != nil {
		return fresh, nil
	}
	return net.FileListener(file)
}

// claim returns a socket that belongs to the Set. It tries to bind first, because an inherited socket that is not in
// the way belongs to another network namespace.
func (g Group) claim(network, address string, port uint16, bind func() (*os.File, error)) (*os.File, error) {
	s, name := g.set, g.nameOf(network, address)
	file, err := bind()
	if errors.Is(err, syscall.EADDRINUSE) {
		if inherited := s.takeInherited(name); inherited != nil {
			file, err = inherited, nil
		} else if s.closeInherited(func(other string) bool { return HasPort(other, network, port) }) {
			file, err = bindOnceFree(bind) // the port has moved to another address or component
		}
	}
	if err != nil {
		return nil, err
	}
	s.use(name, file)
	return file, nil
}

// forkTimeout is how long a closed socket may live on. A child of this process, or of the store's, has a copy from its
// fork to its exec.
const forkTimeout = 5 * time.Second

// bindOnceFree binds a port whose socket has just been closed.
func bindOnceFree(bind func() (*os.File, error)) (*os.File, error) {
	for deadline := time.Now().Add(forkTimeout); ; time.Sleep(10 * time.Millisecond) {
		if file, err := bind(); !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
			return file, err
		}
	}
}

func (s *Set) use(name string, file *os.File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inUse[name] = file
	s.request(func(ctx context.Context) error { return s.store.Put(ctx, name, file) })
}

func (s *Set) takeInherited(name string) *os.File {
	s.mu.Lock()
	defer s.mu.Unlock()
	file := s.inherited[name]
	delete(s.inherited, name)
	return file
}

// Release closes all copies of the socket at an address, except the caller's.
func (g Group) Release(network string, at netip.AddrPort) {
	s, name := g.set, g.nameOf(network, at.String())
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.stopping:
		return
	default:
	}

	if file := s.inUse[name]; file != nil {
		_ = file.Close()
		delete(s.inUse, name)
		s.request(func(ctx context.Context) error { return s.store.Drop(ctx, name) })
	}
}

// Prune closes the group's inherited sockets that are not in use. A component calls it once it has bound all its ports.
func (g Group) Prune() {
	if g.set != nil {
		g.set.closeInherited(func(name string) bool { return strings.HasPrefix(name, g.name+" ") })
	}
}
