package daemon

import (
	"fmt"
	"strings"
	"testing"
)

func TestUnsuitableDaemonsAreExplained(t *testing.T) {
	for info, want := range map[string]string{
		`{"OSType": "linux", "MemTotal": 1000000000}`: "<nil>",
		`{"OSType": "linux", "MemTotal": 536870912}`:  "has 512 MiB",
		`{"host": {"memTotal": 536870912}}`:           "has 512 MiB",
		`{"OSType": "windows"}`:                       "Linux containers",
		`{"SecurityOptions": ["name=rootless"]}`:      "rootless",
		`{"host": {"security": {"rootless": true}}}`:  "--rootful",
	} {
		if got := fmt.Sprint(checkInfo(info)); !strings.Contains(got, want) {
			t.Errorf("%s: %s", info, got)
		}
	}
}
