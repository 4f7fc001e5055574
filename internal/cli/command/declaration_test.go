package command

import (
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/cluster/access/inventory"
)

func TestEveryCommandDeclaresItsEffectAndPrivilege(t *testing.T) {
	for _, c := range visibleCommands(New().Root) {
		if !c.HasAvailableSubCommands() && (EffectOf(c) == "" || PrivilegeOf(c) == "") {
			t.Errorf("%s lacks Annotations: declare(…)", c.CommandPath())
		}
	}
}

func TestTheEffectDeterminesHowTheClusterIsSelected(t *testing.T) {
	for want, lines := range map[inventory.Intent][]string{
		inventory.Read:        {"status", "keys status", "node list", "why", "doctor"},
		inventory.Change:      {"up", "down", "down --purge=false", "backup", "kubeconfig", "node stop"},
		inventory.StoreImages: {"image load", "image pull", "image rm"},
		inventory.ListImages:  {"image ls"},
		inventory.Destroy:     {"down --purge", "stop --purge", "restore", "recover", "node remove"},
	} {
		for _, line := range lines {
			cmd, flags, err := New().Root.Find(strings.Fields(line))
			if err == nil {
				err = cmd.ParseFlags(flags)
			}
			if err != nil || IntentOf(cmd) != want {
				t.Errorf("proa %s: got intent %v, %v; want %v", line, IntentOf(cmd), err, want)
			}
		}
	}
}
