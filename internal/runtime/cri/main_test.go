package cri

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/proa-project/proa/internal/runtime/keeper/keepertest"
)

// TestMain checks that everything that a service started stops with it.
func TestMain(m *testing.M) { goleak.VerifyTestMain(keepertest.Suite{M: m}) }
