package stats

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/sys/unix"
)

func TestCAdvisorMetricsHaveTheIOOfTheNodesDisk(t *testing.T) {
	p, root := newProvider(t, fakeRuntime{}), maps.Clone(hostFiles)
	var dir unix.Stat_t
	if err := unix.Stat(p.cfg.DataDir, &dir); err != nil {
		t.Fatal(err)
	}
	const counters = "1 2 3 4500 5 6 7 8 9 10 11\n"
	root["proc/diskstats"] = &fstest.MapFile{Data: fmt.Appendf(nil, "4000 0 other %s%d %d ours %s", counters, unix.Major(dir.Dev), unix.Minor(dir.Dev), counters)}
	p.cfg.Root = root
	w := httptest.NewRecorder()
	p.CAdvisor().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	const want = `container_fs_read_seconds_total{container="",device="/dev/ours",id="/",namespace="",pod=""} 4.5`
	if text := w.Body.String(); !strings.Contains(text, want) || strings.Contains(text, "/dev/other") {
		t.Errorf("want only %s in\n%s", want, text)
	}
}
