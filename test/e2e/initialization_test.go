package e2e

import (
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Package gcpause works only if it is initialized before the packages that allocate much, which depends on their imports.
func TestNoGarbageIsCollectedBeforeMain(t *testing.T) {
	t.Parallel()
	version := exec.Command(shared.Binary, "version")
	version.Env = []string{"GODEBUG=gctrace=1,inittrace=1"}
	out, err := version.CombinedOutput()
	last := strings.LastIndex(string(out), "\ninit ")
	if err != nil || last < 0 {
		t.Fatalf("no trace of the initialization: %v\n%s", err, out)
	}
	for line := range strings.Lines(string(out[:last])) {
		if strings.HasPrefix(line, "gc ") {
			t.Errorf("a collection during initialization: %s", line)
		}
	}
}

func TestKubectlReadsNoCatalogForEnglish(t *testing.T) {
	t.Parallel()
	allocated := func(locale string) (total int) {
		version := exec.Command(shared.Binary, "version")
		version.Env = []string{"GODEBUG=inittrace=1", "LANG=" + locale}
		out, err := version.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		for _, match := range regexp.MustCompile(`init k8s.io/kubectl/.* (\d+) bytes`).FindAllStringSubmatch(string(out), -1) {
			n, _ := strconv.Atoi(match[1])
			total += n
		}
		return total
	}
	if english, german := allocated("en_US.UTF-8"), allocated("de_DE.UTF-8"); english >= german/2 {
		t.Errorf("kubectl's initialization allocates %d bytes in English, and %d with the German catalog", english, german)
	}
}
