package schedule_test

import (
	"fmt"
	"testing"

	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/datatest/judge"
)

func TestMain(m *testing.M) { datatest.Main(m) }

// test/suites/backups runs more seeds, with the real restic.
func TestABackupThatIsCalledGoodCanBeRestored(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			judge.Run(t, seed, 20, judge.Events)
		})
	}
}
