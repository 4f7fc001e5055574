package scenarios

import (
	"testing"

	"github.com/proa-project/proa/test/lib/fixture"
)

func TestEveryCommandActsOnOneOfTwoClusters(t *testing.T) {
	fixture.TryOnTwoClusters(t)
}
