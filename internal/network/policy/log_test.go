//go:build linux

package policy

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter"
)

func TestAFloodOfDropsIsSampledAndStillDropped(t *testing.T) {
	for family, addrOf := range map[*nft.Family]func(int) string{nft.IPv4: netnstest.PodAddr, nft.IPv6: netnstest.PodAddr6} {
		t.Run(family.String(), func(t *testing.T) {
			const flood = 2000
			w := netnstest.NewNode(t, 3)
			server := netip.AddrPortFrom(netip.MustParseAddr(addrOf(2)), 80)
			w.Serve(w.Pods[2], "server", server.String())
			log := isolateAndLog(t, w, server.Addr())
			send := func(pod, count int) {
				w.Within(w.Pods[pod], func() error {
					conn, err := net.Dial("udp", server.String())
					if err != nil {
						return err
					}
					defer conn.Close()
					for i := 0; i < count && err == nil; i++ {
						_, err = fmt.Fprint(conn, i)
					}
					return err
				})
			}
			send(0, flood)
			if err := netnstest.Try(w.Pods[0], server.String(), false); err == nil {
				t.Error("a connection passed once the log's limit was reached")
			}
			send(1, 1)
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			var sampled int
			var quiet observation.Failure
			err := log.Run(ctx, func(source netip.Addr, f observation.Failure) {
				if sampled++; source.String() == addrOf(1) {
					quiet = f
					stop()
				}
			})
			if want := (observation.Failure{Kind: observation.Dropped, Protocol: "UDP", To: server}); err != nil || quiet != want || sampled < 2 || sampled > flood/10 {
				t.Errorf("%d packets were logged, and %q for the quiet pod: %v", sampled, quiet, err)
			}
		})
	}
}

func isolateAndLog(t *testing.T, w *netnstest.Node, pod netip.Addr) (log *packetfilter.PacketLog) {
	filter, err := packetfilter.New(packetfilter.Config{ClusterID: "test", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	w.Within(w.Path, func() (err error) {
		if log, err = filter.OpenLog([]netip.Prefix{netip.PrefixFrom(pod, pod.BitLen()-8)}); err != nil {
			return err
		}
		f := nft.FamilyOf(pod)
		m := NewModel(nft.TableID{Family: f.Table, Name: "proa-policy-test"}, f, Resolver{})
		m.LogDrops(log.Log)
		m.SetPod("server", &Pod{ID: "server", Namespace: "a", Local: true, Addrs: []netip.Addr{pod}})
		if err := m.SetPolicy("a", "deny", &networking.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "deny"}}); err != nil {
			return err
		}
		return filter.Apply(m.Changes())
	})
	return log
}
