package scenarios

import (
	"testing"

	"github.com/proa-project/proa/test/lib/fixture"
	"github.com/proa-project/proa/test/lib/suite"
)

func TestMain(m *testing.M) {
	if suite.Prepare(suite.Needs{Tools: []string{"runsc", "containerd", "criu"}, Targets: suite.Cluster, Isolation: true}) {
		fixture.Main(m)
	}
}
