package scenarios

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/test/lib/fixture"
	"github.com/proa-project/proa/test/lib/harness"
)

// templateObjects has a pod that adds a line to its volume whenever it starts, and serves the volume.
const templateObjects = `
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
 metadata: {name: token, annotations: {kubernetes.io/service-account.name: default}}}
---
{apiVersion: v1, kind: Node, metadata: {name: other}, spec: {unschedulable: true}}
---
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
  - name: c
    image: busybox:1.28
    command: [sh, -c, "echo start >>/data/log; httpd -h /data; trap exit TERM; sleep 9999 & wait"]
    volumeMounts: [{name: data, mountPath: /data}]
    readinessProbe: {tcpSocket: {port: 80}}
`

const templateEncryption = `
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [{aesgcm: {keys: [{name: k, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]
`

// wantStarts reads the volume through the Service.
func wantStarts(s fixture.TemplateSession, n int) {
	s.Helper()
	ip := s.Kubectl("get", "service", "web", "-o", "jsonpath={.spec.clusterIP}")
	if got := s.Kubectl("exec", "web", "--", "timeout", "50", "sh", "-c",
		"until wget -qO- "+ip+"/log; do sleep 0.1; done"); strings.Count(got, "start\n") != n {
		s.Errorf("the volume in %s has %q, want %d starts", s.Cluster.Data, got, n)
	}
}

// accepts reports which of another cluster's credentials authenticate here.
func accepts(s fixture.TemplateSession, other fixture.TemplateSession) (certificate, token bool) {
	own, err := s.Cluster.Config()
	s.Check(err)
	theirs, err := other.Cluster.Config()
	s.Check(err)
	secret, err := other.Client.CoreV1().Secrets("default").Get(s.Context(), "token", metav1.GetOptions{})
	s.Check(err)
	byCertificate, byToken := rest.AnonymousClientConfig(own), rest.AnonymousClientConfig(own)
	byCertificate.CertData, byCertificate.KeyData, byToken.BearerToken = theirs.CertData, theirs.KeyData, string(secret.Data["token"])
	works := func(config *rest.Config) bool {
		err := kubernetes.NewForConfigOrDie(config).RESTClient().Get().AbsPath("/api").Do(s.Context()).Error()
		if !apierrors.IsUnauthorized(err) && !apierrors.IsForbidden(err) {
			s.Check(err)
		}
		return err == nil
	}
	return works(byCertificate), works(byToken)
}

func modificationTimes(s fixture.TemplateSession) map[string]int64 {
	times := map[string]int64{}
	s.Check(filepath.Walk(s.Cluster.Data, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			times[path] = info.ModTime().UnixNano()
		}
		return err
	}))
	return times
}

func TestTemplates(t *testing.T) {
	t.Parallel()
	base := fixture.NewTemplateSession(t, fixture.NewCluster)
	base.Check(os.WriteFile(filepath.Join(base.Cluster.Data, "encryption.yaml"), []byte(templateEncryption), 0o600))
	base.Start().AwaitAccount()
	base.Apply("---" + templateObjects + "---" + fixture.Busybox("done", "true", "  restartPolicy: Never"))
	base.Ready("web")
	base.Ended("done")
	file := filepath.Join(t.TempDir(), "base.tar.zst")
	_, err := base.Cluster.Proa(t.Context(), "backup", "--volumes", file, "--recipients", "none")
	base.Check(err)

	t.Run("running", func(t *testing.T) { testCopyOfRunning(t, base) })
	t.Run("killed", func(t *testing.T) { testKilledCopy(t, base) })
	t.Run("rejected", func(t *testing.T) { testRejectedCopies(t, base) })
	t.Run("backup", func(t *testing.T) {
		wantStarts(fixture.NewTemplateSession(t, harness.NewCluster, "--from", file).Start(), 2)
	})
	wantStarts(base, 1)

	base.Check(base.Cluster.Down(t.Context(), false))
	before := modificationTimes(base)
	survivor := fixture.NewTemplateSession(t, harness.NewCluster, "--from", base.Cluster.Data)
	survivor.Cluster.ImageCache = base.Cluster.ImageCache
	noRegistry := []byte(`registries: {docker.io: {mirrors: ["http://` + fixture.Private.Host + `"], mirrorOnly: true}}`)
	base.Check(errors.Join(os.Mkdir(survivor.Cluster.Data, 0o700),
		os.WriteFile(filepath.Join(survivor.Cluster.Data, "registries.yaml"), noRegistry, 0o600)))
	wantStarts(survivor.Start(), 2)
	if diff := cmp.Diff(before, modificationTimes(base)); diff != "" {
		t.Errorf("the copy has changed the files of its stopped template:\n%s", diff)
	}
	id := survivor.Pod("web").Status.ContainerStatuses[0].ContainerID
	base.Check(errors.Join(survivor.Cluster.Down(t.Context(), false), base.Cluster.Down(t.Context(), true)))
	survivor.Start().Await("web", "has restarted", func(p *v1.Pod) bool {
		return p.Status.ContainerStatuses[0].ContainerID != id && p.Status.ContainerStatuses[0].Ready
	})
	wantStarts(survivor, 3)
}

func testCopyOfRunning(t *testing.T, base fixture.TemplateSession) {
	s := fixture.NewTemplateSession(t, harness.NewCluster, "--from", base.Cluster.Data).Start()
	wantStarts(s, 2)
	ca, err := os.ReadFile(filepath.Join(s.Cluster.Data, "pki", "ca.crt"))
	s.Check(err)
	s.Contains(s.Kubectl("exec", "web", "--", "cat", "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"), string(ca))
	s.Contains(s.Rejected("get", "node", "other"), "not found")
	if certificate, token := accepts(s, s); !certificate || !token {
		t.Errorf("the copy accepts its own certificate: %t, token: %t", certificate, token)
	}
	if certificate, token := accepts(base, s); certificate || token {
		t.Errorf("the template accepts the copy's certificate: %t, token: %t", certificate, token)
	}
	if logs, _ := filepath.Glob(filepath.Join(s.Cluster.Data, "log", "pods", "default_done_*", "c", "*")); len(logs) > 0 ||
		s.Pod("done").Status.Phase != v1.PodSucceeded {
		t.Errorf("a completed pod has run again: %q", logs)
	}
	_, err = s.Cluster.Proa(t.Context(), "restart")
	s.Check(err)
	wantStarts(s, 2)
	ip := s.Kubectl("get", "service", "web", "-o", "jsonpath={.spec.clusterIP}")
	s.Kubectl("delete", "service", "web")
	s.Until("the Service's address does not lead to the template", func() bool {
		return strings.Contains(s.Kubectl("exec", "web", "--", "sh", "-c", "wget -qO- "+ip+"/log || echo unreachable"), "unreachable")
	})
	s.Kubectl("delete", "pod/web", "pvc/data")
	s.Until("the volume is deleted", func() bool { return s.Kubectl("get", "pv", "-o", "name") == "" })
}

func testKilledCopy(t *testing.T, base fixture.TemplateSession) {
	for _, step := range []string{"restore.unfinished/cluster.json", "restore.ready"} {
		s := fixture.NewTemplateSession(t, harness.NewCluster)
		exists := func(name string) bool {
			_, err := os.Stat(filepath.Join(s.Cluster.Data, name))
			return err == nil
		}
		up := exec.Command(s.Cluster.Binary, "server", "--data-dir", s.Cluster.Data, "--from", base.Cluster.Data, "--api-port",
			fmt.Sprint(s.Cluster.Port))
		s.Check(up.Start())
		for began := time.Now(); !exists(step) && !exists("cluster.json") && time.Since(began) < fixture.Patience; {
			time.Sleep(200 * time.Microsecond)
		}
		s.Check(up.Process.Kill())
		_ = up.Wait() // it reports the signal
		if exists("restore.unfinished") {
			s.Contains(fmt.Sprint(s.Cluster.Up(t.Context())), "was interrupted")
			s.Cluster.Args = append(s.Cluster.Args, "--from", base.Cluster.Data)
		}
		wantStarts(s.Start(), 2)
	}
}

func testRejectedCopies(t *testing.T, base fixture.TemplateSession) {
	base.Apply(`{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "host"},
		"spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Mi"}, "hostPath": {"path": "` + t.TempDir() + `"}}}`)
	defer base.Kubectl("delete", "pv", "host")
	s := fixture.NewTemplateSession(t, harness.NewCluster)
	for from, want := range map[string]string{
		base.Cluster.Data: "PersistentVolume host",
		filepath.Join(base.Cluster.Data, "cluster.json"): "not a complete backup",
		filepath.Join(base.Cluster.Data, "missing"):      "no such cluster",
		t.TempDir(): "holds no cluster",
	} {
		out, err := s.Cluster.Proa(t.Context(), "up", "--from", from)
		s.Contains(out, want)
		if _, statErr := os.Stat(s.Cluster.Data); err == nil || statErr == nil || s.Cluster.Leftovers() != "" {
			t.Errorf("--from %s: %v; data directory: %v; left behind: %s", from, err, statErr, s.Cluster.Leftovers())
		}
	}
	out, _ := base.Cluster.Proa(t.Context(), "up", "--from", fixture.Shared.Data)
	s.Contains(out, "already holds a cluster")
}
