package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/kubeconfig"
	"github.com/proa-project/proa/internal/cluster/quickstart"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/diagnose/doctor"
	"github.com/proa-project/proa/internal/diagnose/explain"
	"github.com/proa-project/proa/internal/runtime/images"
)

func newQuickstart(findCluster clusterFinder) *cobra.Command {
	return &cobra.Command{
		Use:   "quickstart",
		Short: "Run a first pod, from an image that is built in",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := findCluster()
			if err != nil {
				return err
			}
			return runQuickstart(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), l)
		},
	}
}

func runQuickstart(ctx context.Context, out, progress io.Writer, l layout.Layout) error {
	status, err := control.Dial(l.Control()).Status(ctx)
	if errors.Is(err, control.ErrNotRunning) {
		return fmt.Errorf("%w; start it with: proa up --data-dir %s", err, l.Data)
	}
	if err != nil {
		return err
	}
	if status.Kubeconfig == "" {
		return errElsewhere(status)
	}
	client, err := clientFor(status.Kubeconfig)
	if err != nil {
		return err
	}
	if err := withNotice(progress, "Importing the built-in image", func() error { return importQuickstart(ctx, l) }); err != nil {
		return err
	}
	began := time.Now()
	if err := applyQuickstart(ctx, client); err != nil {
		return err
	}
	server := control.Dial(l.Control())
	activity := func(ctx context.Context) string {
		known, err := server.Why(ctx, metav1.NamespaceDefault, quickstart.Pod)
		return fmt.Sprint(known, err)
	}
	var pod *v1.Pod
	err = withNotice(progress, "Waiting for pod "+quickstart.Pod, func() (err error) {
		pod, err = awaitPod(ctx, client, quickstart.Pod, activity)
		return err
	})
	if err != nil {
		explainFailure(ctx, progress, l)
		return err
	}
	printQuickstart(out, pod, status, time.Since(began))
	return nil
}

// clientFor returns a client for the current context of a kubeconfig file.
func clientFor(kubeconfig string) (kubernetes.Interface, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	return kubernetes.NewForConfig(config)
}

// importQuickstart imports the built-in image if the server has not done so yet.
func importQuickstart(ctx context.Context, l layout.Layout) error {
	return withImages(ctx, func() (layout.Layout, error) { return l, nil }, func(m images.Manager) error {
		all, err := m.List(ctx)
		if err != nil || slices.ContainsFunc(all, func(i images.Image) bool { return slices.Contains(i.Tags, quickstart.Ref) }) {
			return err
		}
		archive, err := quickstart.Image()
		if err != nil {
			return err
		}
		defer archive.Close()
		if _, err := m.Import(ctx, archive, images.ImportOptions{Pinned: true}); err != nil {
			return fmt.Errorf("import the built-in image %s: %w", quickstart.Ref, err)
		}
		return nil
	})
}

// applyQuickstart applies the built-in manifest by server-side apply.
func applyQuickstart(ctx context.Context, client kubernetes.Interface) error {
	force := true
	options := metav1.PatchOptions{FieldManager: "proa-quickstart", Force: &force}
	for _, document := range quickstart.Documents() {
		var kind metav1.TypeMeta
		if err := yaml.Unmarshal(document, &kind); err != nil {
			return fmt.Errorf("built-in manifest: %w", err)
		}
		var err error
		switch kind.Kind {
		case "ConfigMap":
			_, err = client.CoreV1().ConfigMaps(metav1.NamespaceDefault).Patch(ctx, quickstart.Pod, types.ApplyPatchType, document, options)
		case "Pod":
			_, err = client.CoreV1().Pods(metav1.NamespaceDefault).Patch(ctx, quickstart.Pod, types.ApplyPatchType, document, options)
		}
		if err != nil {
			return fmt.Errorf("apply the built-in %s: %w", kind.Kind, err)
		}
	}
	return nil
}

const (
	// stallLimit is how long the pod may show no progress before the wait is given up. Slow
	// machines take longer as long as they make progress.
	stallLimit = 2 * time.Minute
	// restartLimit is the number of container restarts after which the wait is given up.
	restartLimit = 3
)

// awaitPod returns the pod once it is Ready. It gives up when the container ends again and
// again, or when nothing new happens: activity describes what the node does with the pod.
func awaitPod(ctx context.Context, client kubernetes.Interface, name string, activity func(context.Context) string) (*v1.Pod, error) {
	open := func() (watch.Interface, error) {
		return client.CoreV1().Pods(metav1.NamespaceDefault).Watch(ctx, metav1.SingleObject(metav1.ObjectMeta{Name: name}))
	}
	w, err := open()
	if err != nil {
		return nil, err
	}
	defer func() { w.Stop() }()
	poll := time.NewTicker(time.Second)
	defer poll.Stop()
	seen, changed, phase := "", time.Now(), v1.PodPending
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case e, ok := <-w.ResultChan():
			pod, isPod := e.Object.(*v1.Pod)
			if !ok || !isPod { // a server that is overloaded ends watches
				next, err := open()
				if err != nil {
					return nil, err
				}
				w.Stop()
				w = next
				continue
			}
			switch {
			case e.Type == watch.Deleted:
				return nil, fmt.Errorf("pod %s was deleted", name)
			case podReady(pod):
				return pod, nil
			case restarts(pod) >= restartLimit:
				return nil, fmt.Errorf("pod %s does not become Ready: its container has ended %d times", name, restarts(pod))
			}
			changed, phase = time.Now(), pod.Status.Phase
		case <-poll.C:
			if now := activity(ctx); now != seen {
				seen, changed = now, time.Now()
			}
			if time.Since(changed) > stallLimit {
				return nil, fmt.Errorf("pod %s is not Ready (phase %s), and nothing has happened to it for %v", name, phase, stallLimit)
			}
		}
	}
}

func podReady(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == v1.PodReady && c.Status == v1.ConditionTrue })
}

func restarts(pod *v1.Pod) (n int32) {
	for _, s := range pod.Status.ContainerStatuses {
		n += s.RestartCount
	}
	return n
}

// programName returns the program as the user called it, for use in suggested commands.
func programName() string {
	if strings.Contains(os.Args[0], "/") {
		return os.Args[0]
	}
	return "proa"
}

// dataDirFlag returns the --data-dir flag to suggest; empty for the default data folder.
func dataDirFlag(dataDir string) string {
	if isDefaultFolder(dataDir) {
		return ""
	}
	return " --data-dir " + dataDir
}

func printQuickstart(w io.Writer, pod *v1.Pod, status control.Status, took time.Duration) {
	export := "  export KUBECONFIG=" + status.Kubeconfig + "\n"
	if user, ok := callingUser(); ok {
		if _, current := kubeconfig.Context(user.kubeconfig(), status.DataDir); current {
			export = ""
		}
	}
	address := fmt.Sprintf(": http://%s:%d", pod.Status.PodIP, quickstart.Port)
	if os.Geteuid() != 0 { // pods of an ordinary user have a network of their own
		address = ""
	}
	fmt.Fprintf(w, `
pod %[1]s is Ready after %.1[2]f s%[3]s

Try next:
%[5]s  kubectl get pods -o wide
  kubectl exec %[1]s -- /quickstart --help
  kubectl port-forward %[1]s %[4]d

No kubectl here? "%[6]s kubectl" is the real one, built in.
"%[6]s why %[1]s%[7]s" says what a pod does and why; "%[6]s down%[7]s" stops everything.
`, pod.Name, took.Seconds(), address, quickstart.Port, export, programName(), dataDirFlag(status.DataDir))
}

// explainFailure says why the first pod does not become Ready: what its node does with it,
// and what proa needs of the machine and does not have.
func explainFailure(ctx context.Context, w io.Writer, l layout.Layout) {
	var answers []*explain.Answer
	access, err := localAccess(ctx, l)
	if err == nil {
		answers, err = access.explainPod(ctx, metav1.NamespaceDefault, quickstart.Pod)
	}
	if err != nil {
		fmt.Fprintf(w, "The pod can't be explained: %v\n", err)
	}
	for _, a := range answers {
		a.Why(w, terminalStyle(), time.Now(), recentDecisions)
	}
	for _, p := range doctor.Run(machineChecks(ctx, l)) {
		fmt.Fprintln(w, p)
	}
}
