// Package harness gives a test real clusters and hosts, and removes them when the test ends.
//
//	c := harness.NewCluster(t, "--cluster-cidr", harness.DualStackRanges(t))
//	client := harness.Start(t, c)
//
//	host := harness.NewHost(t, "laptop")
//	host.Expect("is Ready", "proa up")
//
// A cluster shares the real host's network with those of other tests, so it takes its ports and address ranges from this
// package. A host is isolated, so its scripts can use default names and fixed ports.
package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/cluster"
)

// Check fails the test if there is an error.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Binary returns the path of the proa to test.
func Binary(t testing.TB) string {
	t.Helper()
	hosttest.NeedRoot(t)
	binary, err := cluster.Binary()
	Check(t, err)
	return binary
}

// NewCluster returns a cluster with more flags for `proa up`. It is not started: pass it to Start, Own or PurgeAtEnd.
func NewCluster(t testing.TB, flags ...string) *cluster.Cluster {
	t.Helper()
	hosttest.NeedRoot(t)
	c, err := cluster.New(t.TempDir())
	Check(t, err)
	c.Args = append(c.Args, flags...)
	return c
}

// Start starts a cluster that the test owns, and returns an admin client as soon as pods can be created.
func Start(t testing.TB, c *cluster.Cluster) kubernetes.Interface {
	t.Helper()
	Own(t, c)
	Check(t, c.Up(t.Context()))
	return Connect(t, c)
}

// Connect returns an admin client for a running cluster, as soon as pods can be created.
func Connect(t testing.TB, c *cluster.Cluster) kubernetes.Interface {
	t.Helper()
	client, err := c.Client()
	Check(t, err)
	AwaitAccount(t, client, "default")
	return client
}

// AwaitAccount waits for a namespace's default service account, without which its pods are rejected.
func AwaitAccount(t testing.TB, client kubernetes.Interface, namespace string) {
	t.Helper()
	waittest.Retry(t, time.Minute, "the default service account exists", func() error {
		_, err := client.CoreV1().ServiceAccounts(namespace).Get(t.Context(), "default", metav1.GetOptions{})
		return err
	})
}

// PurgeAtEnd removes a cluster when the test ends. After a failure, it first logs the end of the cluster's log.
func PurgeAtEnd(t testing.TB, c *cluster.Cluster) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.LogTail("proa.log", 25))
		}
		if err := c.Down(context.Background(), true); err != nil {
			t.Error(err)
		}
	})
}

// Own is like PurgeAtEnd, and also fails the test if the cluster leaves anything behind.
func Own(t testing.TB, c *cluster.Cluster) {
	t.Cleanup(func() {
		if left := c.Leftovers(); left != "" {
			t.Errorf("down left behind:\n%s", left)
		}
		if c.Machine == nil {
			return
		}
		links, err := c.Machine.Links(context.Background())
		if err != nil || strings.Contains(links, c.ID()) || strings.Contains(links, "p"+c.ID()[:5]) {
			t.Errorf("links left on the other host: %v\n%s", err, links)
		}
	})
	PurgeAtEnd(t, c)
}

// Archive builds an image, and returns the path of a file with it, as `docker save` would write it.
func Archive(t testing.TB, tag string, build func() (*imagetest.Built, error)) string {
	t.Helper()
	image, err := build()
	Check(t, err)
	archive, err := os.Create(filepath.Join(t.TempDir(), "image.tar"))
	Check(t, err)
	Check(t, errors.Join(image.WriteDockerArchive(archive, tag), archive.Close()))
	return archive.Name()
}

// machines counts the Machines of this process, for their names.
var machines atomic.Int64

// NewMachine returns a network namespace for another node. create is cluster.NewMachine or cluster.NewMachineIPv6.
func NewMachine(t testing.TB, create func(name string) (*cluster.Machine, error)) *cluster.Machine {
	t.Helper()
	hosttest.NeedRoot(t)
	machine, err := create(fmt.Sprintf("proa-test-%d-%d", os.Getpid(), machines.Add(1)))
	Check(t, err)
	t.Cleanup(func() {
		if err := machine.Remove(); err != nil {
			t.Error(err)
		}
	})
	return machine
}
