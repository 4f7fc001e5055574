package liveness

import (
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/sys/waittest"
)

func TestTheKernelRespondsWithOrWithoutAListener(t *testing.T) {
	n := netnstest.NewNode(t, 1)
	n.Serve(n.Pods[0], "peer", ":10250")
	n.Within(n.Pods[0], func() error { return os.WriteFile("/proc/sys/net/ipv4/icmp_echo_ignore_all", []byte("1"), 0) })

	for own, other := range map[string]string{"10.42.0.1": netnstest.PodAddr(0), "fd00:42::1": netnstest.PodAddr6(0)} {
		for _, port := range []uint16{10250, 10251} {
			p := &peer{Peer: Peer{At: netip.AddrPortFrom(netip.MustParseAddr(other), port)}}
			var s *socket
			n.Within(n.Path, func() (err error) {
				s, err = listen(netip.MustParseAddr(own))
				return err
			})

			// Other TCP traffic is no reply.
			if _, _, err := netnstest.Ask(n.Path, netip.AddrPortFrom(p.At.Addr(), 10250).String()); err != nil {
				t.Fatal(err)
			}
			if got := s.receive(); len(got) > 0 {
				t.Errorf("got replies from %v without a probe", got)
			}

			n.Within(n.Path, func() error { return s.send([]*peer{p}) })
			waittest.Eventually(t, time.Minute, "a reply from "+p.At.String(), func() bool { return slices.Contains(s.receive(), p.At.Addr()) })
			s.close()
		}
	}
}
