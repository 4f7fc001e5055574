package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/sys/checkout"
	"github.com/proa-project/proa/test/cluster"
)

const (
	observeRounds = 25 // a single pair varies by several times the goal
	observeWindow = time.Second
	observeGoal   = 3 // percent
	observeMethod = "New clusters with `--observe=true` and `--observe=false` run alternately, 25 times each. The overhead is the median loss of throughput in a\n" +
		"pair of runs; the spread is half the interquartile range. The pods have just started, so their system calls are being watched. Half of the DNS\n" +
		"queries fail, and the connections pass a Service and a NetworkPolicy."
)

var observedLoads = [...]string{"DNS queries", "new connections", "API creates"}

// observeOverhead measures what recording pods' failures costs. No other cluster may have started a container in the last
// minutes, because its tracepoint would slow both sides.
func observeOverhead(ctx context.Context, b *bench, _ options) (results []Result, err error) {
	dir := filepath.Dir(b.cluster.Data)
	httpload := filepath.Join(dir, "httpload")
	root, err := checkout.Root()
	if err == nil {
		err = build(ctx, root, "./test/bench/httpload", httpload)
	}
	if err != nil {
		return nil, err
	}
	var losses [len(observedLoads)][]float64
	for round := range observeRounds {
		rates := map[bool][len(observedLoads)]float64{}
		for _, observe := range []bool{round%2 == 0, round%2 != 0} {
			if rates[observe], err = observedRates(ctx, dir, httpload, observe); err != nil {
				return nil, err
			}
		}
		for i := range losses {
			losses[i] = append(losses[i], 100*(1-rates[true][i]/rates[false][i]))
		}
	}
	for i, name := range observedLoads {
		results = append(results, atMost("observation overhead, "+name, quantile(losses[i], 0.5), "%", observeGoal),
			partOf(Result{Name: "spread, " + name, Value: (quantile(losses[i], 0.75) - quantile(losses[i], 0.25)) / 2, Unit: "%"}))
	}
	return results, nil
}

// observedRates returns the throughput of each load in a new cluster.
func observedRates(ctx context.Context, parent, httpload string, observe bool) (rates [len(observedLoads)]float64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		return rates, err
	}
	c, err := cluster.New(dir)
	if err != nil {
		return rates, err
	}
	c.Args = append(c.Args, fmt.Sprint("--observe=", observe))
	n := &networkBench{httpload: httpload}
	defer func() { err = errors.Join(err, n.close(), c.Down(context.WithoutCancel(ctx), true)) }()
	if err := errors.Join(c.Up(ctx), importImage(ctx, c, dir)); err != nil {
		return rates, err
	}
	if n.bench, err = newBench(ctx, c); err != nil {
		return rates, err
	}
	service, err := n.serveBehindPolicy(ctx)
	if err != nil {
		return rates, err
	}
	dns, err := n.client.CoreV1().Services(metav1.NamespaceSystem).Get(ctx, "kube-dns", metav1.GetOptions{})
	if err != nil {
		return rates, err
	}
	for i, args := range [][2]string{{"dns", dns.Spec.ClusterIP + ":53"}, {"load", service}} {
		result, err := n.runLoad(ctx, n.from.Machine, args[0], args[1], networkClients, 0, observeWindow)
		if err != nil {
			return rates, err
		}
		rates[i] = result.Rate
	}
	took, err := n.createLoadFor(ctx, n.client, observeWindow)
	rates[2] = float64(len(took)) / observeWindow.Seconds()
	return rates, err
}

// serveBehindPolicy starts a client pod and a server pod, and returns the address of the server's Service.
func (n *networkBench) serveBehindPolicy(ctx context.Context) (address string, err error) {
	_, err = n.client.NetworkingV1().NetworkPolicies(metav1.NamespaceDefault).Create(ctx, &networking.NetworkPolicy{
		ObjectMeta: metav1.ObjectMeta{Name: "same-namespace"},
		Spec:       networking.NetworkPolicySpec{Ingress: []networking.NetworkPolicyIngressRule{{From: []networking.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{}}}}}},
	}, metav1.CreateOptions{})
	if err == nil {
		err = n.startPods(ctx)
	}
	if err != nil {
		return "", err
	}
	addr, err := n.createService(ctx, "web", webPort)
	if err != nil {
		return "", err
	}
	stop, err := startProcess(n.to.Command(ctx, n.httpload, "serve", netip.AddrPortFrom(n.to.addr, webPort).String()), os.DevNull)
	if err != nil {
		return "", err
	}
	n.atEnd(stop)
	address = netip.AddrPortFrom(addr, servicePort).String()
	return address, n.from.Command(ctx, n.httpload, "await", address, strconv.Itoa(webPort)).Run()
}
