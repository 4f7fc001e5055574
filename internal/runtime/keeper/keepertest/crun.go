package keepertest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// crunScript hides cgroup v2 from crun, which does not run on hosts where both v1 and v2 have controllers.
const crunScript = `#!/bin/sh
exec unshare --mount sh -c 'umount /sys/fs/cgroup/unified; exec crun "$@"' crun "$@"
`

// Crun returns the path of a crun that works on this host. It skips the test where crun is missing and hack/setup.sh
// can't install it.
func Crun(t testing.TB) string {
	t.Helper()
	path, err := exec.LookPath("crun")
	if err != nil {
		if _, aptErr := exec.LookPath("apt-get"); aptErr == nil {
			t.Fatal("crun is missing; hack/setup.sh test installs it")
		}
		t.Skipf("install crun by your system's packages: %v", err)
	}
	if _, err := os.Stat("/sys/fs/cgroup/unified"); err != nil {
		return path
	}
	path = filepath.Join(t.TempDir(), "crun")
	check(t, os.WriteFile(path, []byte(crunScript), 0o755))
	return path
}
