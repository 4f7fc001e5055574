package cli

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/proa-project/proa/internal/cluster/state/control"
)

func TestRetiringKeysWaitsForABackupWithTheNewOnes(t *testing.T) {
	for _, c := range []struct {
		statuses string // the last one repeats
		fails    bool
	}{
		{"unscheduled", false},
		{"old old new", false},
		{"error old error new", false},
		{"old", true},
		{"error", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), backupPatience)
			defer cancel()
			statuses, asked := strings.Fields(c.statuses), 0
			err := awaitBackupOfNewKeys(ctx, io.Discard, func(context.Context) (control.Status, error) {
				asked++
				switch next := statuses[min(asked, len(statuses))-1]; next {
				case "error":
					return control.Status{}, errors.New("the server is restarting")
				case "unscheduled":
					return control.Status{}, nil
				default:
					return control.Status{Backup: &control.Backup{RetiredKeys: next == "old"}}, nil
				}
			})
			if (err != nil) != c.fails || !c.fails && asked != len(statuses) {
				t.Errorf("%+v: got %v after %d statuses", c, err, asked)
			}
		})
	}
}
