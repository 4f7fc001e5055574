package compare

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/test/lib/suite"
)

// module is the one that depends on k8s.io/kubernetes.
const module = "test/cmd/conformance"

func TestMain(m *testing.M) {
	suite.Main(m, suite.Needs{Tools: []string{"test"}, Targets: []string{"build"}})
}

func TestAPI(t *testing.T) {
	t.Run(kubeversion.Latest.String(), func(t *testing.T) { suite.Run(t, "go", "-C", module, "run", "./compare") })
	for minor := kubeversion.Oldest; minor < kubeversion.Latest; minor++ {
		t.Run(minor.String(), func(t *testing.T) {
			suite.Run(t, "go", "-C", module, "run", "./compare", "-kubernetes-version", minor.String())
		})
	}
}

func TestPods(t *testing.T) { suite.Run(t, "go", "-C", module, "run", "./comparepods") }

// TestControllers also renews the recordings that `make test` uses.
func TestControllers(t *testing.T) {
	build := exec.Command("go", "-C", suite.Path(module), "run", "./buildcontrollers")
	build.Stderr = t.Output()
	upstream, err := build.Output()
	if err != nil {
		t.Fatal(err)
	}
	suite.Run(t, "go", "run", "./test/cmd/comparecontrollers", "-upstream", strings.TrimSpace(string(upstream)), "-seeds", "20")
}

// TestRestores judges the restore of a namespace on the controllers' random scenarios. It needs no upstream.
func TestRestores(t *testing.T) {
	suite.Run(t, "go", "run", "./test/cmd/comparecontrollers", "-restores", "-seeds", "40")
}

func TestDNS(t *testing.T) {
	coreDNS := suite.Path("bin/reference/coredns")
	suite.Run(t, "go", "-C", module+"/comparepods/reference", "build", "-o", coreDNS, "./coredns")
	suite.Run(t, "go", "test", "-vet=off", "./internal/network/dns", "-run", "^TestCorefiles$", "-coredns", coreDNS)
}

// TestLists checks our lists of upstream's controllers, plugins and feature gates.
func TestLists(t *testing.T) {
	// These are the settings of upstream's binaries, whose compiled packages it reuses.
	t.Setenv("CGO_ENABLED", "0")
	suite.Run(t, "go", "-C", module, "test", "-vet=off", "-count=1", "-tags=", "./lists")
}
