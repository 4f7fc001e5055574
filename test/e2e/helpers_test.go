package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/harness"
)

// session is one test's namespace.
type session struct {
	*testing.T
	cluster   *cluster.Cluster
	client    kubernetes.Interface
	namespace string
}

// begin creates a namespace that is deleted when the test finishes.
func begin(t *testing.T) *session {
	t.Helper()
	name := strings.ToLower(strings.NewReplacer("_", "-", "/", "-").Replace(t.Name()))
	s := &session{t, shared, client, fmt.Sprintf("%.50s-%d", name, time.Now().UnixNano()%100000)}
	_, err := client.CoreV1().Namespaces().Create(t.Context(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.namespace}}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.describeFailure()
		_ = client.CoreV1().Namespaces().Delete(context.Background(), s.namespace, metav1.DeleteOptions{})
	})
	// The default service account is created asynchronously.
	s.awaitAccount()
	return s
}

// describeFailure logs what the pods of a failed test did. It is brief, because CI shows only the end of the output.
func (s *session) describeFailure() {
	if !s.Failed() {
		return
	}
	for _, command := range []string{"events --types Warning", "get pods -o wide", "logs -l app --all-containers --prefix --tail 5"} {
		// The test may have stopped the cluster.
		if out, err := s.cluster.Kubectl(context.Background(), strings.Fields("-n "+s.namespace+" "+command)...); err == nil {
			s.Logf("kubectl %s:\n%s", command, out)
		}
	}
	s.Log(s.cluster.LogTail("keeper.log", 10))
	if s.cluster == shared { // harness.PurgeAtEnd logs that of any other cluster
		s.Log(s.cluster.LogTail("proa.log", 25))
	}
}

func (s *session) awaitAccount() {
	s.Helper()
	harness.AwaitAccount(s, s.client, s.namespace)
}

// kubectl runs a kubectl command that must succeed, and returns its output.
func (s *session) kubectl(args ...string) string {
	s.Helper()
	out, err := s.cluster.Kubectl(s.Context(), append([]string{"-n", s.namespace}, args...)...)
	if err != nil {
		s.Fatal(err)
	}
	return out
}

// rejected runs a kubectl command that must fail, and returns its output.
func (s *session) rejected(args ...string) string {
	s.Helper()
	out, err := s.cluster.Kubectl(s.Context(), append([]string{"-n", s.namespace}, args...)...)
	if err == nil {
		s.Fatalf("kubectl %v succeeded: %s", args, out)
	}
	return out
}

func (s *session) apply(manifest string) {
	s.Helper()
	if _, err := s.cluster.Apply(s.Context(), strings.ReplaceAll(manifest, "NAMESPACE", s.namespace)); err != nil {
		s.Fatal(err)
	}
}

func (s *session) check(err error) {
	s.Helper()
	harness.Check(s, err)
}

// until polls until the condition is true, and fails the test on timeout.
func (s *session) until(what string, is func() bool) {
	s.Helper()
	waittest.Eventually(s, patience, what, is)
}

func (s *session) pod(name string) *v1.Pod {
	s.Helper()
	p, err := s.client.CoreV1().Pods(s.namespace).Get(s.Context(), name, metav1.GetOptions{})
	if err != nil {
		s.Fatal(err)
	}
	return p
}

// await polls until the pod exists and satisfies the condition.
func (s *session) await(name, what string, is func(*v1.Pod) bool) (found *v1.Pod) {
	s.Helper()
	s.until("pod "+name+" "+what, func() bool {
		var err error
		found, err = s.client.CoreV1().Pods(s.namespace).Get(s.Context(), name, metav1.GetOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			s.Fatal(err)
		}
		return err == nil && is(found)
	})
	return found
}

// ready waits for the condition Ready. Without a readiness probe, the program may not yet have printed anything, begun to
// listen or set a trap: wait for that with logs, shows or reaches.
func (s *session) ready(name string) *v1.Pod {
	s.Helper()
	return s.await(name, "is Ready", func(p *v1.Pod) bool { return condition(p, v1.PodReady) == v1.ConditionTrue })
}

func (s *session) ended(name string) *v1.Pod {
	s.Helper()
	return s.await(name, "has ended", func(p *v1.Pod) bool {
		return p.Status.Phase == v1.PodSucceeded || p.Status.Phase == v1.PodFailed
	})
}

func (s *session) gone(name string) {
	s.Helper()
	s.until("pod "+name+" is gone", func() bool {
		_, err := s.client.CoreV1().Pods(s.namespace).Get(s.Context(), name, metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	})
}

// waiting polls until the container waits for that reason, and returns the message.
func (s *session) waiting(name, reason string) string {
	s.Helper()
	var message string
	s.await(name, "waits with "+reason, func(p *v1.Pod) bool {
		for _, c := range append(p.Status.InitContainerStatuses, p.Status.ContainerStatuses...) {
			if c.State.Waiting != nil && c.State.Waiting.Reason == reason {
				message = c.State.Waiting.Message
				return true
			}
		}
		return false
	})
	return message
}

// crashLoops waits until a pod's only container, c, is in CrashLoopBackOff, checks the message, and returns the last exit.
// The delay is 10s after the first restart and doubles with each further one, so the check holds whenever the test looks.
func (s *session) crashLoops(name string) *v1.ContainerStateTerminated {
	s.Helper()
	status := s.await(name, "waits with CrashLoopBackOff", func(p *v1.Pod) bool {
		all := p.Status.ContainerStatuses
		return len(all) == 1 && all[0].State.Waiting != nil && all[0].State.Waiting.Reason == "CrashLoopBackOff"
	}).Status.ContainerStatuses[0]
	if status.RestartCount == 0 {
		s.Fatalf("pod %s backs off before its first restart, which must be immediate", name)
	}

	delay := min(10*time.Second<<(status.RestartCount-1), 5*time.Minute)
	s.contains(status.State.Waiting.Message, fmt.Sprintf("back-off %s restarting failed container=c pod=%s_%s", delay, name, s.namespace))
	return status.LastTerminationState.Terminated
}

func condition(p *v1.Pod, kind v1.PodConditionType) v1.ConditionStatus {
	for _, c := range p.Status.Conditions {
		if c.Type == kind {
			return c.Status
		}
	}
	return ""
}

func (s *session) contains(text string, wants ...string) {
	s.Helper()
	for _, w := range wants {
		if !strings.Contains(text, w) {
			s.Errorf("%q is not in:\n%s", w, text)
		}
	}
}

// describes waits until the pod's description has all the texts. Events can arrive after the status that they explain.
func (s *session) describes(pod string, wants ...string) {
	s.Helper()
	s.awaitOutput([]string{"describe", "pod", pod}, wants...)
}

// explains waits until `proa why` prints all the texts for a pod. A pod in a crash loop leaves its backoff at each restart.
func (s *session) explains(pod string, wants ...string) {
	s.Helper()
	waittest.Retry(s, patience, fmt.Sprintf("the output of proa why %s has %q", pod, wants), func() error {
		out, err := s.cluster.Proa(s.Context(), "why", pod, "-n", s.namespace)
		if err != nil {
			s.Fatal(err)
		}
		if slices.ContainsFunc(wants, func(want string) bool { return !strings.Contains(out, want) }) {
			return fmt.Errorf("it is:\n%s", out)
		}
		return nil
	})
}

// hasEvents waits until the namespace's events have all the texts.
func (s *session) hasEvents(wants ...string) {
	s.Helper()
	s.awaitOutput([]string{"get", "events"}, wants...)
}

// logs waits until the log of a pod's only container has all the texts.
func (s *session) logs(pod string, wants ...string) {
	s.Helper()
	s.awaitOutput([]string{"logs", pod}, wants...)
}

// reaches waits until a request from a pod gets a response with the text.
func (s *session) reaches(pod, url, want string) {
	s.Helper()
	s.awaitOutput([]string{"exec", pod, "--", "timeout", "10", "wget", "-qO-", url}, want)
}

// awaitOutput waits until kubectl's output has all the texts, and returns it.
func (s *session) awaitOutput(args []string, wants ...string) string {
	s.Helper()
	return s.repeat(args, fmt.Sprintf("has %q", wants), func(out string) bool {
		return !slices.ContainsFunc(wants, func(want string) bool { return !strings.Contains(out, want) })
	})
}

// shows waits until kubectl prints exactly the text, apart from leading and trailing white space.
func (s *session) shows(want string, args ...string) {
	s.Helper()
	s.repeat(args, fmt.Sprintf("is %q", want), func(out string) bool { return strings.TrimSpace(out) == want })
}

// repeat runs a kubectl command until it succeeds with output that satisfies the condition, and returns that output.
func (s *session) repeat(args []string, what string, is func(out string) bool) (out string) {
	s.Helper()
	waittest.Retry(s, patience, fmt.Sprintf("the output of kubectl %s %s", strings.Join(args, " "), what), func() (err error) {
		out, err = s.cluster.Kubectl(s.Context(), append([]string{"-n", s.namespace}, args...)...)
		if err == nil && !is(out) {
			return fmt.Errorf("it is:\n%s", out)
		}
		return err
	})
	return out
}

// busybox is a manifest of one container that runs a shell script.
func busybox(name, script, more string) string {
	return fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {name: %s, namespace: NAMESPACE, labels: {app: %[1]s}}
spec:
  terminationGracePeriodSeconds: 1
%s
  containers:
  - name: c
    image: busybox:1.28
    command: [sh, -c, %q]
`, name, more, script)
}
