package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/requests"
	"github.com/proa-project/proa/test/lib/site"
	"github.com/proa-project/proa/test/lib/suite"
)

const failoverMethod = `Three servers are network namespaces, each with one pod of a Service. A client sends 20 requests a second
to the node port of one, and the leader loses power. The outage ends with the last request that fails or takes a second. The idle
server has simulated nodes without heartbeats, and its own kernel answers its probes in their place.`

// failover compares this release with the previous one.
func failover(ctx context.Context, _ *bench, o options) ([]Result, error) {
	const rounds = 3
	own, err := cluster.Binary()
	if err != nil {
		return nil, err
	}
	if out, err := exec.CommandContext(ctx, "make", "-C", suite.Path("."), suite.PreviousTarget).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build the previous release: %w\n%s", err, out)
	}

	var outages, failures, idle [2][]float64
	for i, binary := range []string{own, suite.PreviousBinary()} {
		for range rounds {
			err := withLab(ctx, binary, 3, func(l labRun) error {
				log, lost, err := l.loseLeader()
				outages[i] = append(outages[i], log.Delayed().Span(lost).Seconds())
				failures[i] = append(failures[i], float64(len(log.Failed())))
				return err
			})
			if err != nil {
				return nil, err
			}
		}
		err := withLab(ctx, binary, 1, func(l labRun) error {
			share, err := l.idleAmong(o.nodes)
			idle[i] = append(idle[i], 100*share)
			return err
		})
		if err != nil {
			return nil, err
		}
	}

	outage := versus(suite.PreviousRelease, "outage of a Service when a host loses power", "s", outages[0], outages[1])
	outage.Goal = 1
	outage.Below = true
	return []Result{
		outage,
		versus(suite.PreviousRelease, "failed requests", "requests", failures[0], failures[1]),
		versus(suite.PreviousRelease, fmt.Sprintf("idle CPU among %d nodes", o.nodes), "% of a core", idle[0], idle[1]),
	}, nil
}

// labRun is a lab whose hosts are on.
type labRun struct {
	ctx   context.Context
	lab   *cluster.Lab
	hosts []*cluster.Host
}

func withLab(ctx context.Context, binary string, hosts int, measure func(labRun) error) (err error) {
	dir, err := os.MkdirTemp("", "proa-bench-lab-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(dir) }() // it is empty and temporary
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := labRun{ctx: ctx}
	if l.lab, err = cluster.NewLab(dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.lab.Close()) }()

	for i := range hosts {
		h, err := l.lab.AddHost(fmt.Sprint("m", i+1), binary)
		if err != nil {
			return err
		}
		if err := h.PowerOn(); err != nil {
			return err
		}
		l.hosts = append(l.hosts, h)
	}
	return measure(l)
}

// run runs commands on a host, and returns the output of the last.
func (l labRun) run(h *cluster.Host, commands ...string) (string, error) {
	var out strings.Builder
	for _, command := range commands {
		out.Reset()
		cmd, err := h.Start(l.ctx, command, &out)
		if err == nil {
			err = cmd.Wait()
		}
		if err != nil {
			return "", fmt.Errorf("%s on %s: %w\n%s", command, h.Name, err, &out)
		}
	}
	return out.String(), nil
}

// loseLeader returns the requests since the first server, which leads, has lost power.
func (l labRun) loseLeader() (log requests.Log, lost time.Time, err error) {
	const quiet = 10 * time.Second // without a failure, after which the outage is over
	leader := l.hosts[0]
	if err := os.WriteFile(l.lab.Path(filepath.Join(l.lab.Shared(), "web.yaml")), []byte(requests.Workload), 0o600); err != nil {
		return nil, lost, err
	}
	printed, err := l.run(leader, "proa up", "kubectl apply -f web.yaml", "proa token create --server")
	if err != nil {
		return nil, lost, err
	}
	for _, h := range l.hosts[1:] {
		if _, err := l.run(h, site.PrintedJoin.FindString(printed)); err != nil {
			return nil, lost, err
		}
	}

	client := requests.Start(l.ctx, l.lab.Dial, fmt.Sprintf("http://%s:%d/", l.hosts[1].Addr, requests.NodePort), "")
	awaitQuiet := func(responders int) error {
		time.Sleep(quiet)
		return poll(l.ctx, time.Second, func() (bool, error) {
			recent := client.Since(time.Now().Add(-quiet))
			return len(recent.Delayed()) == 0 && len(recent.Responders()) == responders, nil
		})
	}
	if err := awaitQuiet(len(l.hosts)); err != nil {
		return nil, lost, err
	}

	lost = time.Now()
	if err := leader.PowerOff(); err != nil {
		return nil, lost, err
	}
	err = awaitQuiet(len(l.hosts) - 1)
	return client.Since(lost), lost, err
}

// idleAmong returns the share of a core that a server uses in a cluster of simulated nodes.
func (l labRun) idleAmong(nodes int) (float64, error) {
	const warmUp, window, ticksPerSecond = time.Minute, time.Minute, 100 // in the warm-up, each node is probed once
	h := l.hosts[0]
	printed, err := l.run(h,
		"proa up --node-monitor-grace-period=1h --cluster-cidr "+scaleRange, "ip route add local "+scaleRange+" dev lo", "proa status -o json")
	if err != nil {
		return 0, err
	}
	status, err := site.ParseStatus(printed)
	if err != nil {
		return 0, err
	}
	client, err := h.Client()
	if err != nil {
		return 0, err
	}

	err = inParallel(nodes, func(i int) error {
		node := simulatedNode(fmt.Sprint("simulated-", i), simulatedLabel)
		node.Annotations[nodemeta.MachineAddress] = fmt.Sprintf("198.19.%d.%d", i/250, 1+i%250)
		node.Status.DaemonEndpoints.KubeletEndpoint.Port = 10250
		node.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue, LastHeartbeatTime: metav1.Now()}}
		_, err := client.CoreV1().Nodes().Create(l.ctx, node, metav1.CreateOptions{})
		return err
	})
	if err != nil {
		return 0, err
	}

	var ticks [2]float64
	for i, pause := range []time.Duration{warmUp, window} {
		time.Sleep(pause)
		printed, err := l.run(h, fmt.Sprintf("awk '{print $14 + $15}' /proc/%d/stat", status.PID))
		if err != nil {
			return 0, err
		}
		if _, err := fmt.Sscan(printed, &ticks[i]); err != nil {
			return 0, err
		}
	}
	return (ticks[1] - ticks[0]) / ticksPerSecond / window.Seconds(), nil
}
