package controllers_test

import (
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
)

func TestSelectAcceptsAliases(t *testing.T) {
	for selection, want := range map[string]int{
		"*": 1, "token-cleaner-controller": 1, "bootstrap-signer-controller": 1,
		"job-controller": 0, "*,-token-cleaner-controller": 0, "*,-bootstrap-signer-controller": 0,
	} {
		got, err := controllers.Select(strings.Split(selection, ","), []*reconcile.Loop{{Name: "bootstraptoken"}})
		if err != nil || len(got) != want {
			t.Errorf("%s selects %d loops, want %d: %v", selection, len(got), want, err)
		}
	}
}
