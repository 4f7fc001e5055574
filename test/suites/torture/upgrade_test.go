package torture

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/sys/checkout"
)

// previousRelease is the release that may be mixed with this one, and rolled back to (docs/guides/upgrading.md).
const previousRelease = "90c1b20a"

// TestUpgrade upgrades from the previous release to this one while pods run and clients write, rolls back, and upgrades
// again.
func TestUpgrade(t *testing.T) {
	if !long {
		t.Skip("requires a build of the old release: run `make upgrade-test`")
	}
	r := newRandom(t)
	old := oldRelease(t, previousRelease)
	c := newCluster(t)
	today := c.Binary
	c.Binary = old
	v := start(t, c)
	writes, counts := v.write(2), v.count()
	var ended []exits
	for i, binary := range []string{today, old, today} {
		status, err := v.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ended = append(ended, v.runExits(r, fmt.Sprintf("exits-%d", i)))
		if err := syscall.Kill(status.PID, syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c.Binary = binary
		v.up()
	}
	writes()
	counts()
	v.checkExits(ended)
}

// oldRelease returns the proa of a commit. make builds it, because a test cannot download its modules.
func oldRelease(t *testing.T, commit string) string {
	t.Helper()
	root, err := checkout.Root()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(".cache", "releases", commit)
	binary := filepath.Join(root, dir, "proa")
	if _, err := os.Stat(binary); err != nil {
		t.Fatalf("%v: run `make %s`", err, dir)
	}
	return binary
}
