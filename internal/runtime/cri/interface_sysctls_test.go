package cri

import (
	"maps"
	"os"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/proa-project/proa/internal/network/netnstest"
)

func TestInterfaceSysctlsAreSetInThePodsNetwork(t *testing.T) {
	const path = "net/ipv4/conf/podonly.1/arp_ignore"
	want := map[string]string{"net.ipv4.conf.default.arp_ignore": "1", "net/ipv4/conf/../ip_forward": "1", "kernel.sem": "1"}
	all := maps.Clone(want)
	all["net.ipv4.conf.podonly/1.arp_ignore"] = "2"
	others, late := splitSysctls(all)
	if !maps.Equal(others, want) || !maps.Equal(late, map[string]string{path: "2"}) {
		t.Fatalf("split into %v and %v", others, late)
	}
	ns := netnstest.New(t, "pod")
	if setInterfaceSysctls(ns, late) == nil {
		t.Error("no error for a missing interface")
	}
	if err := netnstest.Inside(ns, func() error {
		return netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "podonly.1"}})
	}); err != nil {
		t.Fatal(err)
	}
	if netnstest.Inside(ns, func() error { return setInterfaceSysctls("", late) }) == nil {
		t.Error("a sandbox without a network namespace changed the caller's")
	}
	if err := setInterfaceSysctls(ns, late); err != nil {
		t.Fatal(err)
	}
	var got []byte
	err := netnstest.Inside(ns, func() (err error) {
		got, err = os.ReadFile("/proc/sys/" + path)
		return err
	})
	if string(got) != "2\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
