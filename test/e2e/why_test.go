package e2e

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/diagnose/why"
	"github.com/proa-project/proa/internal/diagnose/why/finding"
	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/test/suites/whycorpus"
)

type whyCase = whycorpus.Case

// whyCorpus is a cluster with all cases.
type whyCorpus struct {
	*session
	access *connect.Cluster
	cases  []whyCase
}

func TestWhyFollowsADeploymentToItsCause(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.apply(`apiVersion: apps/v1
kind: Deployment
metadata: {name: app, namespace: NAMESPACE}
spec:
  selector: {matchLabels: {app: a}}
  template:
    metadata: {labels: {app: a}}
    spec:
      serviceAccountName: runner
      terminationGracePeriodSeconds: 0
      containers: [{name: c, image: "busybox:1.28", command: [sleep, "1000"]}]`)
	s.hasEvents("FailedCreate")
	s.proa(s.cluster, "why deploy/app -n "+s.namespace, "has 0 of 1 replicas available", "serviceaccount/runner does not exist")

	s.kubectl("create", "serviceaccount", "runner")
	s.proa(s.cluster, "why --wait 1m -n "+s.namespace, "No problems found")
}

// The recorded corpus covers the rules. This covers what only a live cluster provides: logs, sockets and observations.
func TestWhyReadsLogsSocketsAndObservations(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.apply(`apiVersion: v1
kind: Pod
metadata: {name: server, namespace: NAMESPACE, labels: {app: a}}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: c, image: "busybox:1.28", command: [httpd, -f, -p, "127.0.0.1:8080"]}]
---
apiVersion: v1
kind: Service
metadata: {name: server, namespace: NAMESPACE}
spec: {selector: {app: a}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Pod
metadata: {name: client, namespace: NAMESPACE}
spec:
  containers: [{name: c, image: "busybox:1.28", command: [sh, -c, "nc server 8080 2>/dev/null; echo giving up; exit 1"]}]`)
	for target, want := range map[string][]string{
		"svc/server": {"listens only on 127.0.0.1:8080"},
		"client":     {"connect to port 80", "giving up"},
	} {
		s.until("the cause of "+target, func() bool {
			out, _ := s.cluster.Proa(t.Context(), "why", target, "-n", s.namespace)
			return !slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(out, text) })
		})
	}
}

func TestWhyReportsCause(t *testing.T) {
	t.Parallel()
	w := &whyCorpus{session: aloneAsHost(t)}
	w.proa(w.cluster, "why", "No problems found in the cluster.")
	w.load()
	w.awaitAll("the first finding", func(c whyCase) ([]finding.Finding, bool) {
		found := w.ask(c.Name, c.Expand(c.Ask))
		if c.Ask == "" {
			return found, len(found) == 0
		}
		return found, c.Explained(found)
	})
	w.checkSurvey()
	w.checkArguments()
	w.checkRestrictedUser()
	w.run(func(c whyCase) []string { return c.Fix })
	w.awaitAll("after following the advice", func(c whyCase) ([]finding.Finding, bool) {
		if len(c.Fix) == 0 {
			return nil, true
		}
		found := w.ask(c.Name, c.Ask)
		return found, !slices.ContainsFunc(found, finding.Finding.IsProblem)
	})
}

func (w *whyCorpus) load() {
	cases, err := whycorpus.Load("testdata/why.yaml")
	w.check(err)
	w.cases = cases
	config, err := w.cluster.Config()
	w.check(err)
	w.access, err = connect.FromConfig(config)
	w.check(err)

	image, err := imagetest.Busybox()
	w.check(err)
	var archive bytes.Buffer
	w.check(image.WriteDockerArchive(&archive, "busybox:1.28", "built:latest", "localhost/cart:1"))
	path := filepath.Join(w.TempDir(), "images.tar")
	w.check(os.WriteFile(path, archive.Bytes(), 0o600))
	w.proa(w.cluster, "image import "+path)

	for _, c := range w.cases {
		_, err := w.client.CoreV1().Namespaces().Create(w.Context(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: c.Name}}, metav1.CreateOptions{})
		w.check(err)
	}
	w.applyAll(func(c whyCase) []unstructured.Unstructured { return c.Before })
	for _, c := range w.cases {
		(&session{w.T, w.cluster, w.client, c.Name}).awaitAccount()
	}
	w.kubectl("wait", "--for=condition=Established", "crd", "--all")
	w.until("the quotas are in effect", func() bool {
		list, err := w.client.CoreV1().ResourceQuotas("").List(w.Context(), metav1.ListOptions{})
		return err == nil && !slices.ContainsFunc(list.Items, func(q v1.ResourceQuota) bool { return len(q.Status.Used) == 0 })
	})
	w.applyAll(func(c whyCase) []unstructured.Unstructured { return c.Objects })
	w.run(func(c whyCase) []string { return c.Then })
}

func (w *whyCorpus) applyAll(objects func(whyCase) []unstructured.Unstructured) {
	var documents []string
	for _, c := range w.cases {
		for _, o := range objects(c) {
			o.SetNamespace(c.Name)
			data, err := yaml.Marshal(o.Object)
			w.check(err)
			documents = append(documents, c.Expand(string(data)))
		}
	}
	w.apply(strings.Join(documents, "---\n"))
}

// run repeats each kubectl command until it succeeds.
func (w *whyCorpus) run(commands func(whyCase) []string) {
	for _, c := range w.cases {
		for _, command := range commands(c) {
			w.until(c.Name+": kubectl "+command, func() bool {
				_, err := w.cluster.Kubectl(w.Context(), append(strings.Fields(c.Expand(command)), "-n", c.Name)...)
				return err == nil
			})
		}
	}
}

// ask calls the command's implementation directly, to avoid starting hundreds of processes.
func (w *whyCorpus) ask(namespace, args string) []finding.Finding {
	answer, err := why.Ask(w.Context(), w.access, why.Query{Namespace: namespace, Args: strings.Fields(args)})
	w.check(err)
	return answer.Main().Findings
}

// awaitAll checks each case until it has passed once.
func (w *whyCorpus) awaitAll(what string, check func(whyCase) ([]finding.Finding, bool)) {
	deadline := time.Now().Add(3 * patience) // shared by all cases
	for pending := slices.Clone(w.cases); len(pending) > 0; time.Sleep(time.Second) {
		late := time.Now().After(deadline)
		pending = slices.DeleteFunc(pending, func(c whyCase) bool {
			found, ok := check(c)
			if !ok && late {
				w.Errorf("%s: %s: %+v", c.Name, what, found)
			}
			return ok || late
		})
	}
}

// checkSurvey checks that `proa why` reports every broken case, no healthy one, and a shared cause once.
func (w *whyCorpus) checkSurvey() {
	var d finding.Diagnosis
	w.check(json.Unmarshal([]byte(w.proa(w.cluster, "why -o json")), &d))
	w.Log(w.proa(w.cluster, "why", "problems in the cluster"))
	byNamespace := map[string][]finding.Finding{}
	for _, f := range d.Findings {
		namespaces := map[string]bool{f.Object.Namespace: true}
		for _, effect := range f.Affects {
			namespaces[effect.Object.Namespace] = true
		}
		for namespace := range namespaces {
			byNamespace[namespace] = append(byNamespace[namespace], f)
		}
	}
	w.awaitAll("the survey", func(c whyCase) ([]finding.Finding, bool) {
		found := byNamespace[c.Name]
		if c.Ask != "" && len(found) == 0 { // a restarting container can be ready for a moment
			found = slices.DeleteFunc(w.ask("", ""), func(f finding.Finding) bool { return f.Object.Namespace != c.Name })
		}
		return found, (len(found) == 0) == (c.Ask == "")
	})
	if found := byNamespace["no-account"]; len(found) != 1 || len(found[0].Affects) != 4 {
		w.Errorf("want one cause for a ReplicaSet, a Deployment, a DaemonSet and a Service: %+v", found)
	}
}

func (w *whyCorpus) checkArguments() {
	w.proa(w.cluster, "why deploy app -n no-account", "deployment/app in no-account has 0 of 1 replicas available", "serviceaccount/runner does not exist")
	w.proa(w.cluster, "why quota/team -n quota-full", "affects deployment/app")
	w.proa(w.cluster, "why svc/app -n healthy-web", "no problems found")
	w.proa(w.cluster, "why service-loopback/app", "listens only on 127.0.0.1:8080")
	w.proa(w.cluster, "why -n healthy-web --wait 1m", "No problems found")
	w.proaFails(w.cluster, "why -n no-account --wait 1s", "serviceaccount/runner does not exist", "timed out after 1s")
	if words, err := why.Completions(w.Context(), w.access, "paused", nil, "deploy/"); !slices.Equal(words, []string{"deploy/app"}) {
		w.Errorf("completions of deploy/: %q, %v", words, err)
	}
	w.proa(w.cluster, "why nodes", "No problems found with nodes")
	w.proa(w.cluster, "why crash/app -o json", "[\n", `"explanation"`)
	w.proaFails(w.cluster, "why app -n paused", "did you mean `proa why deployment/app -n paused`")
	w.proaFails(w.cluster, "why deploy/nonesuch", "not found in namespace default")
	w.proaFails(w.cluster, "why deplyo app", `no kind "deplyo"`)
	w.proaFails(w.cluster, "why -n nonesuch", "not found")
}

// checkRestrictedUser asks as a user who may view only some namespaces.
func (w *whyCorpus) checkRestrictedUser() {
	for _, namespace := range []string{"no-secret", "healthy-web"} {
		w.kubectl("create", "rolebinding", "viewer", "--clusterrole=view", "--user=viewer", "-n", namespace)
		w.shows("yes", "auth", "can-i", "list", "pods", "--as=viewer", "-n", namespace)
	}
	config, err := clientcmd.LoadFromFile(filepath.Join(w.cluster.Data, "kubeconfig"))
	w.check(err)
	current := config.Contexts[config.CurrentContext]
	current.Namespace, config.AuthInfos[current.AuthInfo].Impersonate = "no-secret", "viewer"
	path := filepath.Join(w.TempDir(), "kubeconfig")
	w.check(clientcmd.WriteToFile(*config, path))
	command := "why --kubeconfig " + path
	w.Log(w.proa(w.cluster, command, "1 problem in namespace no-secret", "secret/tls does not exist", "Not checked (forbidden", "other namespaces"))
	w.Log(w.proa(w.cluster, command+" no-secret/app", "create the secret tls", "nodes/proxy"))
	w.proa(w.cluster, command+" -n healthy-web svc/app", "no problems found", "details from node")
	w.proaFails(w.cluster, command+" -n paused deploy/app", "forbidden")
}
