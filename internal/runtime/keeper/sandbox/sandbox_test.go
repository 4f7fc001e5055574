package sandbox

import (
	"errors"
	"os"
	"testing"
)

// TestClosedFDStore checks that a store is closed when its sandbox stops, while containers that exit still drop their
// descriptors. Callers distinguish this from a failure by os.ErrClosed.
func TestClosedFDStore(t *testing.T) {
	h, err := newFDStore()
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	_, filesErr := h.Files()
	for name, err := range map[string]error{"Put": h.Put("a", 0), "Drop": h.Drop("a"), "Files": filesErr} {
		if !errors.Is(err, os.ErrClosed) {
			t.Errorf("%s: %v, want %v", name, err, os.ErrClosed)
		}
	}
}

func TestSysctlPath(t *testing.T) {
	own := Namespaces{Net: true, IPC: true, UTS: true}
	for _, c := range []struct {
		ns   Namespaces
		name string
		want string // "" = rejected
	}{
		{own, "net.ipv4.ip_forward", "/proc/sys/net/ipv4/ip_forward"},
		{own, "net/ipv4/ip_forward", "/proc/sys/net/ipv4/ip_forward"},
		{own, "net.ipv4.conf.eth0/1.forwarding", "/proc/sys/net/ipv4/conf/eth0.1/forwarding"},
		{own, "kernel.shmmax", "/proc/sys/kernel/shmmax"},
		{own, "kernel.shm_rmid_forced", "/proc/sys/kernel/shm_rmid_forced"},
		{own, "kernel.sem", "/proc/sys/kernel/sem"},
		{own, "fs.mqueue.msg_max", "/proc/sys/fs/mqueue/msg_max"},
		{own, "kernel.domainname", "/proc/sys/kernel/domainname"},
		{Namespaces{IPC: true}, "net.ipv4.ip_forward", ""},
		{Namespaces{Net: true}, "kernel.shmmax", ""},
		{own, "kernel.panic", ""},
		{own, "vm.swappiness", ""},
		{own, "net/../kernel/panic", ""},
		{own, "net.ipv4./etc/passwd", "/proc/sys/net/ipv4/.etc.passwd"}, // stays below, and is not there
		{own, "../../etc/passwd", ""},
		{own, "", ""},
	} {
		got, err := sysctlPath(c.ns, c.name)
		if (err == nil) != (c.want != "") || got != c.want {
			t.Errorf("%+v %q: %q, %v", c.ns, c.name, got, err)
		}
	}
}
