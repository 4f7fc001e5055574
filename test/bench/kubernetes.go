package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/proa-project/proa/internal/sys/checkout"
)

const kubernetesMethod = `The steps that e2e tests wait for run alternately on proa and on one node of Kubernetes v1.34.3 with default settings, etcd, containerd and runc.
Each result is the median of three rounds. A missing object is created after 12, 8 and 16 s, and the time runs from then until the pod is Ready.
Two choices favour Kubernetes: its volumes exist beforehand, and the pod is annotated after its ConfigMap changes, which saves the kubelet up to a minute.`

// absences are how long an object stays missing in each round. They differ, because a backoff's remainder depends on them.
var absences = []time.Duration{12 * time.Second, 8 * time.Second, 16 * time.Second}

// compareWithKubernetes times waitSteps on the cluster and on one of upstream's components.
func compareWithKubernetes(ctx context.Context, b *bench, o options) (results []Result, err error) {
	top := filepath.Dir(b.cluster.Data)
	upstream, stop, err := startKubernetes(ctx, filepath.Join(top, "kubernetes"), filepath.Join(top, imageArchive))
	defer stop()
	if err != nil {
		return nil, err
	}
	rounds := absences
	if o.quick {
		rounds = rounds[:1]
	}
	own, other := map[string][]float64{}, map[string][]float64{}
	for i, absence := range rounds {
		namespace := fmt.Sprint("waits-", i)
		if err := (&waits{client: b.client, namespace: namespace, absence: absence}).run(ctx, own); err != nil {
			return nil, fmt.Errorf("proa: %w", err)
		}
		if err := (&waits{client: upstream, namespace: namespace, absence: absence}).run(ctx, other); err != nil {
			return nil, fmt.Errorf("upstream: %w", err)
		}
	}
	sum := atMost("all", 0, "s", 0)
	for _, step := range waitSteps {
		f := kubernetesPeer.result(step.name, "s", own[step.name], other[step.name])
		f.Goal, f.Below = 1, true
		results = append(results, f)
		sum.Value += f.Value
		sum.Kubernetes += f.Kubernetes
	}
	sum.Goal = sum.Kubernetes / 10
	return append(results, sum), nil
}

// startKubernetes runs test/upstream/cluster.sh and imports an image. The caller calls stop, also after an error.
func startKubernetes(ctx context.Context, dir, archive string) (_ kubernetes.Interface, stop func(), err error) {
	stop = func() {}
	root, err := checkout.Root()
	if err != nil {
		return nil, stop, err
	}
	script := filepath.Join(root, "test", "upstream", "cluster.sh")
	cmd := exec.CommandContext(ctx, script, "run", dir)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	ready, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, stop, err
	}
	stop = func() { _, _ = cmd.Cancel(), cmd.Wait() } // it reports its errors itself
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		return nil, stop, fmt.Errorf("%s has exited: %w", script, err)
	}
	if out, err := exec.CommandContext(ctx, script, "load", dir, archive).CombinedOutput(); err != nil {
		return nil, stop, fmt.Errorf("import the image: %w: %s", err, out)
	}
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(dir, "kubeconfig"))
	if err != nil {
		return nil, stop, err
	}
	config.QPS = -1
	client, err := kubernetes.NewForConfig(config)
	return client, stop, err
}
