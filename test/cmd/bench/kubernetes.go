package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
)

const kubernetesPeer = "Kubernetes"

const kubernetesMethod = `One node of Kubernetes v1.34.3 runs as plain processes with default settings, etcd, containerd, runc,
kube-proxy and CoreDNS. Each result is the median of three alternating rounds on new clusters, with the image present. A cold start
includes certificates, but not kube-proxy and CoreDNS. Memory is read 15 s later.

The rows from the Deployment on are steps that e2e tests wait for; ` + "`-quick`" + ` runs them once. A missing object appears
after 8 to 16 s. Two choices favour Kubernetes: its volumes exist beforehand, and its pod is annotated when the ConfigMap changes.`

// absences are how long an object stays missing in each round. They differ, because a backoff's remainder depends on them.
var absences = []time.Duration{12 * time.Second, 8 * time.Second, 16 * time.Second}

// The rows that precede waitSteps, and their sizes.
const (
	startRow      = "cold start to node Ready"
	podRow        = "create → Ready, p50"
	burstRow      = "a burst of 30 pods is Ready"
	memoryRow     = "idle memory (PSS)"
	namespacesRow = "100 empty namespaces are deleted"

	singlePods, burstPods, emptyNamespaces = 10, 30, 100
)

// samples holds measurements by row.
type samples map[string][]float64

// compareWithKubernetes measures both alternately. No other cluster may be running: it would share the pages of proa's
// binary, and so lower its PSS.
func compareWithKubernetes(ctx context.Context, dir string, o options) ([]Result, error) {
	archive, err := writeImage(dir)
	if err != nil {
		return nil, err
	}

	own, other := samples{}, samples{}
	for round, absence := range absences {
		if o.quick && round > 0 {
			absence = 0
		}
		if err := measureRound(ctx, startProa, filepath.Join(dir, fmt.Sprint("proa-", round)), archive, absence, own); err != nil {
			return nil, fmt.Errorf("proa: %w", err)
		}
		if err := measureRound(ctx, startUpstream, filepath.Join(dir, fmt.Sprint("upstream-", round)), archive, absence, other); err != nil {
			return nil, fmt.Errorf("upstream: %w", err)
		}
	}
	return kubernetesResults(own, other), nil
}

// kubernetesResults returns the table's rows. A row's goal is Kubernetes' result divided by an advantage.
func kubernetesResults(own, other samples) []Result {
	row := func(name, unit string, advantage float64) Result {
		f := versus(kubernetesPeer, name, unit, own[name], other[name]).within(1 / advantage)
		f.Part = "kubernetes"
		return f
	}
	results := []Result{
		row(startRow, "s", 1), row(podRow, "ms", 1), row(burstRow, "s", 12), row(memoryRow, "MiB", 1), row(namespacesRow, "s", 10),
	}

	sum := Result{Name: fmt.Sprintf("these %d e2e steps together", len(waitSteps)), Unit: "s", Part: "kubernetes", Peer: kubernetesPeer}
	for _, step := range waitSteps {
		f := row(step.name, "s", 1)
		f.Goal = 1
		results = append(results, f)
		sum.Value += f.Value
		sum.PeerValue += f.PeerValue
	}
	return append(results, sum.within(0.1))
}

// measureRound starts a cluster, and appends its measurements. An absence of 0 skips waitSteps.
func measureRound(ctx context.Context, start starter, dir, archive string, absence time.Duration, into samples) (err error) {
	c, err := start(ctx, dir, purpose{archive: archive})
	defer func() { err = errors.Join(err, c.stop()) }()
	if err != nil {
		return err
	}
	add := func(row string, value float64) { into[row] = append(into[row], value) }
	add(startRow, c.start.Seconds())
	time.Sleep(settle)
	add(memoryRow, c.pss())

	if absence > 0 {
		if err := (&waits{client: c.client, namespace: "waits", absence: absence}).run(ctx, into); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithCancel(ctx) // the watch must end before the cluster does
	defer cancel()
	b, err := watchPods(ctx, c.client)
	if err != nil {
		return err
	}
	for _, count := range append(slices.Repeat([]int{1}, singlePods), burstPods) {
		began := time.Now()
		_, ready, err := b.runPods(ctx, count)
		if err != nil {
			return err
		}
		if count == 1 {
			add(podRow, ready.Sub(began).Seconds()*1000)
		} else {
			add(burstRow, ready.Sub(began).Seconds())
		}
	}

	took, err := deleteEmptyNamespaces(ctx, c.client) // last, because proa sweeps them once more afterwards
	add(namespacesRow, took.Seconds())
	return err
}

// deleteEmptyNamespaces creates namespaces, waits until they have what the controllers put into each, and returns how long
// it takes to delete them all.
func deleteEmptyNamespaces(ctx context.Context, client kubernetes.Interface) (time.Duration, error) {
	namespaces, labeled := client.CoreV1().Namespaces(), metav1.ListOptions{LabelSelector: "bench=empty"}
	name := func(i int) string { return fmt.Sprint("empty-", i) }
	err := inParallel(emptyNamespaces, func(i int) error {
		meta := metav1.ObjectMeta{Name: name(i), Labels: map[string]string{"bench": "empty"}}
		_, err := namespaces.Create(ctx, &v1.Namespace{ObjectMeta: meta}, metav1.CreateOptions{})
		return err
	})
	w := &waits{client: client, err: err}
	for i := range emptyNamespaces {
		w.await(ctx, "/api/v1/namespaces/"+name(i)+"/serviceaccounts/default", present)
		w.await(ctx, "/api/v1/namespaces/"+name(i)+"/configmaps/kube-root-ca.crt", present)
	}
	if w.err != nil {
		return 0, w.err
	}

	began := time.Now()
	if err := inParallel(emptyNamespaces, func(i int) error { return namespaces.Delete(ctx, name(i), metav1.DeleteOptions{}) }); err != nil {
		return 0, err
	}
	err = wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, patience, true, func(ctx context.Context) (bool, error) {
		left, err := namespaces.List(ctx, labeled)
		return err == nil && len(left.Items) == 0, err
	})
	return time.Since(began), err
}
