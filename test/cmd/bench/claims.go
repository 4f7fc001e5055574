package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/proa-project/proa/test/lib/cluster"
)

const growthClaims = 30

// claimGrowth measures how the CPU time of the commands for many claims grows with their number.
func (b *bench) claimGrowth(ctx context.Context) ([]Result, error) {
	var costs [2]claimCosts
	for i, times := range []int{1, growthFactor} {
		var err error
		dir := filepath.Join(filepath.Dir(b.cluster.Data), fmt.Sprint("claims-", i))
		if costs[i], err = measureClaims(ctx, dir, times*growthClaims); err != nil {
			return nil, err
		}
	}
	name := fmt.Sprintf("%d times as many claims: CPU time of `volume move --all`", growthFactor)
	return []Result{
		atMost(name, costs[1].move/costs[0].move, "times", growthGoal),
		atMost("– of `restore --overwrite`", costs[1].restore/costs[0].restore, "times", growthGoal),
		atMost("– of `restore --namespace`, with 5 other objects for each", costs[1].namespace/costs[0].namespace, "times", growthGoal),
	}, nil
}

// claimCosts are the CPU seconds of a command, the server and its local node.
type claimCosts struct{ move, restore, namespace float64 }

const claimOnNode = `---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: c%d, namespace: shop, annotations: {volume.kubernetes.io/selected-node: near}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Secret, metadata: {name: c%[1]d, namespace: shop}}
- {apiVersion: v1, kind: Service, metadata: {name: c%[1]d, namespace: shop}, spec: {type: NodePort, ports: [{port: 80}]}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: c%[1]d, namespace: shop}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: c%[1]d, namespace: shop}
  spec:
    replicas: 0
    selector: {matchLabels: {app: c%[1]d}}
    template: {metadata: {labels: {app: c%[1]d}}, spec: {containers: [{name: c, image: none}]}}
`

// measureClaims uses a new cluster in dir.
func measureClaims(ctx context.Context, dir string, count int) (costs claimCosts, err error) {
	c, err := cluster.New(dir)
	if err != nil {
		return costs, err
	}
	defer func() { err = errors.Join(err, c.Down(context.WithoutCancel(ctx), true)) }()
	own, backup := &bench{cluster: c}, filepath.Join(dir, "backup.tar.zst")
	for _, prepare := range []step{
		c.Up, own.proa("node", "add", "near"), func(ctx context.Context) error { return createClaims(ctx, c, count) }, own.proa("backup", backup),
	} {
		if err := prepare(ctx); err != nil {
			return costs, err
		}
	}

	status, err := c.Status(ctx)
	if err != nil {
		return costs, err
	}
	if costs.restore, err = cpuSeconds(ctx, status.PID, own.proa("restore", backup, "--namespace", "shop", "--overwrite")); err != nil {
		return costs, err
	}
	if _, err := c.Kubectl(ctx, "delete", "namespace/shop", "--timeout=5m"); err != nil {
		return costs, err
	}
	if costs.namespace, err = cpuSeconds(ctx, status.PID, own.proa("restore", backup, "--namespace", "shop")); err != nil {
		return costs, err
	}
	costs.move, err = cpuSeconds(ctx, status.PID, own.proa("volume", "move", "--from", "near", "--all", "--to", status.Node))
	return costs, err
}

func createClaims(ctx context.Context, c *cluster.Cluster, count int) error {
	manifest := []byte("apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n")
	for i := range count {
		manifest = fmt.Appendf(manifest, claimOnNode, i)
	}
	if _, err := c.Apply(ctx, string(manifest)); err != nil {
		return err
	}
	return poll(ctx, time.Second, func() (bool, error) {
		claims, err := c.Kubectl(ctx, "get", "pvc", "--namespace", "shop")
		return strings.Count(claims, "Bound") == count, err
	})
}

// cpuSeconds returns the CPU time that a command takes, with that of a server and its children meanwhile.
func cpuSeconds(ctx context.Context, server int, run step) (float64, error) {
	total := func() time.Duration {
		_, sum := cpuOf(os.Getpid())
		pids := []string{fmt.Sprint(server)}
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", server)) // the pattern is valid
		for _, list := range lists {
			children, _ := os.ReadFile(list) // a thread may have exited
			pids = append(pids, strings.Fields(string(children))...)
		}
		for _, text := range pids {
			pid, _ := strconv.Atoi(text)
			own, _ := cpuOf(pid)
			sum += own
		}
		return sum
	}
	before := total()
	err := run(ctx)
	return (total() - before).Seconds(), err
}
