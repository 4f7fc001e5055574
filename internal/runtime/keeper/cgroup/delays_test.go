package cgroup

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/sys/mountinfo"
)

// The flags of a host's administrator must survive.
func TestFlagsWithoutDelays(t *testing.T) {
	const other = "21 1 0:5 / /proc rw,relatime shared:12 - proc proc rw\n"
	for _, c := range []struct {
		name, mounts string
		want         []string
		fails        bool
	}{
		{"systemd", other + "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,seclabel,nsdelegate,memory_recursiveprot\n",
			[]string{"favordynmods", "nsdelegate", "memory_recursiveprot"}, false},
		{"v1 alone", other + "30 23 0:26 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n", nil, false},
		{"two mounts", "30 23 0:26 / /a rw - cgroup2 none rw,nsdelegate\n31 23 0:26 / /b rw - cgroup2 none ro,nsdelegate\n", []string{"favordynmods", "nsdelegate"}, false},
		{"set already", "30 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw,nsdelegate,favordynmods\n", nil, false},
		{"an unknown flag", "30 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw,of_a_later_kernel\n", nil, true},
	} {
		mounts, err := mountinfo.GetMountsFromReader(strings.NewReader(c.mounts), nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := flagsWithoutDelays(mounts)
		if !slices.Equal(got, c.want) || (err != nil) != c.fails {
			t.Errorf("%s: got %v, %v", c.name, got, err)
		}
	}
}
