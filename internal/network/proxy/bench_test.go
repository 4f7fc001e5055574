package proxy

import (
	"fmt"
	"log/slog"
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter"
)

// benchServices have three endpoints each; every tenth a node port.
func benchServices(n int) (services []*v1.Service, endpoints [][]string) {
	for i := range n {
		s := service(fmt.Sprint("s", i), fmt.Sprintf("10.43.%d.%d", i/250, i%250+1))
		if i%10 == 0 {
			nodePort(s)
			s.Spec.Ports[0].NodePort = int32(30000 + i/10)
		}
		services = append(services, s)
		endpoints = append(endpoints, []string{
			fmt.Sprintf("10.42.%d.%d", i/250, i%250+1), fmt.Sprintf("10.42.%d.%d", 100+i/250, i%250+1), fmt.Sprintf("10.42.%d.%d@there", 200+i/250, i%250+1),
		})
	}
	return services, endpoints
}

func BenchmarkCompile(b *testing.B) {
	services, endpoints := benchServices(1)
	all := slicesFor(endpoints[0])
	for b.Loop() {
		Compile(services[0], all, here)
	}
}

// BenchmarkInstall measures the first transaction of a node in a cluster of n services.
func BenchmarkInstall(b *testing.B) {
	for _, n := range []int{100, 1000, 5000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				path, filter := netnstest.New(b, "bench"), benchFilter(b)
				m := benchModel(n)
				b.StartTimer()
				if err := netnstest.Inside(path, func() error { return filter.Apply(m.changes()) }); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkChange measures one endpoint change in a cluster of n services.
func BenchmarkChange(b *testing.B) {
	for _, n := range []int{100, 1000, 5000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			path, filter := netnstest.New(b, "bench"), benchFilter(b)
			services, endpoints := benchServices(n)
			m := benchModel(n)
			apply := func() error { return filter.Apply(m.changes()) }
			if err := netnstest.Inside(path, apply); err != nil {
				b.Fatal(err)
			}
			i := 0
			for b.Loop() {
				i++
				s := services[i%n]
				m.setService(s.Name, s.Name, Compile(s, slicesFor(endpoints[i%n][:1+i/n%3]), here))
				if err := netnstest.Inside(path, apply); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func benchFilter(b *testing.B) *packetfilter.Filter {
	b.Helper()
	filter, err := packetfilter.New(packetfilter.Config{ClusterID: "bench", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	return filter
}

func benchModel(n int) *model {
	services, endpoints := benchServices(n)
	m := newModel(tableID(nft.IPv4, "bench"), nft.IPv4, nil)
	for i, s := range services {
		m.setService(s.Name, s.Name, Compile(s, slicesFor(endpoints[i]), here))
	}
	return m
}
