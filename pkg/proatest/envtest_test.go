package proatest_test

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"

	"github.com/proa-project/proa/pkg/internal/hosttest"
)

// TestEnvtestServesTheSelectedVersion starts the wrappers as controller-runtime's envtest does.
func TestEnvtestServesTheSelectedVersion(t *testing.T) {
	hosttest.Need(t, "a built bin/proa")
	dir := t.TempDir()
	crt, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	err = errors.Join(err, os.WriteFile(filepath.Join(dir, "apiserver.crt"), crt, 0o600), os.WriteFile(filepath.Join(dir, "apiserver.key"), key, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	start := func(words ...string) {
		var log strings.Builder
		const selection = `eval "$("$PROA" envtest --kubernetes-version 1.35 --feature-gates HPAScaleToZero=true)"`
		cmd := exec.CommandContext(t.Context(), "sh", "-c", selection+`; exec "$KUBEBUILDER_ASSETS"/`+strings.Join(words, " "))
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "XDG_CACHE_HOME="+t.TempDir())
		cmd.Stderr = &log
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Wait() // it was killed
			t.Log(&log)
		})
	}
	ports := freePorts(t, 2)
	etcd := "http://127.0.0.1:" + ports[0]
	start("etcd --unsafe-no-fsync --listen-client-urls", etcd)
	start("kube-apiserver --cert-dir . --client-ca-file apiserver.crt --service-account-signing-key-file apiserver.key",
		"--service-account-issuer https://127.0.0.1 --service-cluster-ip-range 10.0.0.0/24 --etcd-servers", etcd, "--secure-port", ports[1])

	client := clientOf(t, &rest.Config{Host: "https://127.0.0.1:" + ports[1], TLSClientConfig: rest.TLSClientConfig{CAData: crt}})
	var body []byte
	_ = wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		body, err = client.Discovery().RESTClient().Get().AbsPath("/version").DoRaw(ctx)
		return err == nil, nil
	})
	if !strings.Contains(string(body), "v1.35.") {
		t.Errorf("got %s, %v", body, err)
	}
}

// freePorts reserves ports above the ephemeral range, where no connection of another test can take them. It follows the
// protocol of proa's internal/sys/porttest, which this module cannot import.
func freePorts(t *testing.T, n int) (ports []string) {
	t.Helper()
	for number := 61000; number <= 65535 && len(ports) < n; number++ {
		port := strconv.Itoa(number)
		reservation, err := net.ListenPacket("unixgram", "@proa-test-port-"+port)
		if err != nil {
			continue
		}
		t.Cleanup(func() { reservation.Close() })

		if l, err := net.Listen("tcp", "127.0.0.1:"+port); err == nil {
			l.Close()
			ports = append(ports, port)
		}
	}
	if len(ports) < n {
		t.Fatalf("%d ports are free, want %d", len(ports), n)
	}
	return ports
}
