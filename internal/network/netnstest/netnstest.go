// Package netnstest makes network namespaces for tests.
package netnstest

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/proa-project/proa/internal/sys/hosttest"
)

// New creates a network namespace with loopback up and returns its path. It is deleted when the test ends.
func New(t testing.TB, name string) (path string) {
	t.Helper()
	hosttest.NeedRoot(t)
	name = fmt.Sprintf("proatest-%d-%s-%s", os.Getpid(), strings.ReplaceAll(t.Name(), "/", "-"), name)
	err := away(func() error {
		ns, err := netns.NewNamed(name)
		if err != nil {
			return err
		}
		defer ns.Close()
		t.Cleanup(func() { _ = netns.DeleteNamed(name) })
		// Disable duplicate address detection so that IPv6 addresses are usable immediately.
		if err := os.WriteFile("/proc/sys/net/ipv6/conf/default/accept_dad", []byte("0"), 0); err != nil {
			return err
		}
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		return netlink.LinkSetUp(lo)
	})
	if err != nil {
		t.Fatalf("network namespace %s: %v", name, err)
	}
	return "/run/netns/" + name
}

// Inside runs the callback in the network namespace at path. Sockets opened by the callback stay in that namespace, but
// goroutines started by it run outside the namespace.
func Inside(path string, do func() error) error {
	return away(func() error {
		ns, err := netns.GetFromPath(path)
		if err != nil {
			return err
		}
		defer ns.Close()
		if err := netns.Set(ns); err != nil {
			return err
		}
		return do()
	})
}

// away calls f on a locked thread and then restores the thread's network namespace, which f may change.
func away(f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := netns.Get()
	if err != nil {
		return err
	}
	defer own.Close()
	err = f()
	if err := netns.Set(own); err != nil {
		panic(err) // the thread is stuck in the wrong namespace
	}
	return err
}

// NeedBridgeFilter declares that the test needs the kernel module br_netfilter.
func NeedBridgeFilter(t testing.TB) {
	t.Helper()
	hosttest.Need(t, "br_netfilter")
	if _, err := os.Stat("/proc/sys/net/bridge"); err != nil {
		t.Fatal("this test needs `modprobe br_netfilter`; -short skips it")
	}
}
