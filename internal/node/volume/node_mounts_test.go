package volume

import (
	"testing"

	"github.com/proa-project/proa/internal/config/nodespec"
)

func TestPrivateRootKeepsVolumesOffTheHost(t *testing.T) {
	c := Config{PrivateRoot: "/p", Storage: "/d/storage", Mounts: nodespec.Mounts{{Host: "/src", Node: "/mnt/src"}, {Host: "/run/a.sock", Node: "/var/run/a.sock"}}}
	for path, want := range map[string]nodespec.Mount{
		"/tmp": {Host: "/p/tmp"}, "//home/": {Host: "/p/home"}, "data": {Host: "/p/data"}, "/devices": {Host: "/p/devices"},
		"/var/run/b.sock": {Host: "/p/run/b.sock"}, "/etc/no-such-file": {Host: "/p/etc/no-such-file"},
		"/": {Host: "/", ReadOnly: true}, "/etc/passwd": {Host: "/etc/passwd", ReadOnly: true},
		"/mnt/src/a": {Host: "/src/a"}, "/run/a.sock": {Host: "/run/a.sock"}, "/d/storage/a": {Host: "/d/storage/a"},
		"/var/run/cdi": {Host: "/var/run/cdi"}, "/var/lib/kubelet/plugins": {Host: "/var/lib/kubelet/plugins"},
	} {
		if want.Node = path; c.locate(path) != want {
			t.Errorf("got %v, want %v", c.locate(path), want)
		}
	}
	if got := new(Config).locate("/etc"); got.Host != "/etc" || got.ReadOnly {
		t.Errorf("without a private root, got %v", got)
	}
}
