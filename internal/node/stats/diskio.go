package stats

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// diskColumns maps cAdvisor's names to the columns of /proc/diskstats (Documentation/admin-guide/iostats.rst).
var diskColumns = map[string]int{
	"reads_merged_total": 4, "sector_reads_total": 5, "read_seconds_total": 6,
	"writes_merged_total": 8, "sector_writes_total": 9, "write_seconds_total": 10,
	"io_current": 11, "io_time_seconds_total": 12, "io_time_weighted_seconds_total": 13,
}

// diskMetrics adds the I/O counters of the data directory's block device, if any, labeled as the root cgroup (id="/").
func (p *Provider) diskMetrics(s *samples) {
	var dir unix.Stat_t
	data, err := fs.ReadFile(p.cfg.Root, "proc/diskstats")
	if err != nil || unix.Stat(p.cfg.DataDir, &dir) != nil {
		return
	}
	for line := range strings.Lines(string(data)) {
		words := strings.Fields(line)
		if len(words) < 14 || words[0]+":"+words[1] != fmt.Sprintf("%d:%d", unix.Major(dir.Dev), unix.Minor(dir.Dev)) {
			continue
		}
		l := labels{"id": "/", "container": "", "pod": "", "namespace": "", "device": "/dev/" + words[2]}
		for name, column := range diskColumns {
			value, _ := strconv.ParseFloat(words[column], 64) // these columns are always numeric
			if strings.Contains(name, "seconds") {
				value /= 1000
			}
			kind := counter
			if name == "io_current" {
				kind = gauge
			}
			s.add("container_fs_"+name, kind, "I/O counter of the device, from /proc/diskstats.", l, value, metav1.Time{})
		}
	}
}
