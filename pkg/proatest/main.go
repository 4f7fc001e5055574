package proatest

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// shared is the cluster that all tests of a package share when they are run by Main.
var shared sharedServer

type sharedServer struct {
	wanted  bool
	options []Option
	once    sync.Once
	server  *server
	err     error
}

// Main runs a package's tests against one shared cluster, and exits. The cluster is started by the first call to
// [Start].
//
//	func TestMain(m *testing.M) { proatest.Main(m) }
func Main(m *testing.M, with ...Option) {
	shared.wanted, shared.options = true, with
	code := m.Run()
	if shared.server != nil && shared.err == nil {
		if err := shared.server.stop(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = max(code, 1)
		}
	}
	os.Exit(code)
}

// join returns the shared cluster with a new namespace for the test.
func (s *sharedServer) join(t testing.TB) *Cluster {
	t.Helper()
	s.once.Do(func() { s.server, s.err = startServer(s.options) })
	if s.err != nil {
		t.Fatal(s.err)
	}
	client, err := kubernetes.NewForConfig(s.server.config)
	if err != nil {
		t.Fatal(err)
	}
	wanted := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: namespacePrefix(t.Name())}}
	namespace, err := client.CoreV1().Namespaces().Create(t.Context(), wanted, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // runs after the test's context is canceled
		if err := client.CoreV1().Namespaces().Delete(context.Background(), namespace.Name, metav1.DeleteOptions{}); err != nil {
			t.Error(err)
		}
	})
	return newCluster(t, s.server, namespace.Name)
}

// namespacePrefix derives a namespace name prefix from a test name.
func namespacePrefix(test string) string {
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}, strings.ToLower(test))
	return strings.Trim(name[:min(len(name), 40)], "-") + "-"
}
