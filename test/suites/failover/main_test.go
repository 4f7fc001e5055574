package failover

import (
	"testing"

	"github.com/proa-project/proa/test/lib/suite"
)

func TestMain(m *testing.M) {
	tools := []string{"traefik", "operators"}
	suite.Main(m, suite.Needs{Tools: tools, Targets: append(suite.Cluster, suite.PreviousTarget), Isolation: true})
}
