package etcd

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestMetricsOfTheLibrary(t *testing.T) {
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(Metrics())
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "etcd_disk_wal_fsync_duration_seconds" && f.GetMetric()[0].GetHistogram() != nil {
			return
		}
	}
	t.Errorf("no etcd_disk_wal_fsync_duration_seconds among %d metrics", len(families))
}
