package nodeconfig

import (
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/node/shutdown"
)

func TestLoadAcceptsWhatTheKubeletAccepts(t *testing.T) {
	const priorities = "[{priority: 1, shutdownGracePeriodSeconds: 5}, {priority: 1, shutdownGracePeriodSeconds: -1}]"
	l := layout.Layout{Data: t.TempDir()}
	for _, tc := range []struct {
		fields, want string
		holds        func(s *Settings, log string) bool
	}{
		{"evictionSoft: {memory.available: 1Gi}\nevictionSoftGracePeriod: {memory.available: 0s}", "only the hard threshold to be reserved",
			func(s *Settings, _ string) bool {
				return s.Register.Reserve.EvictionMemory.Of(0) == 100<<20 && s.Configuration.EvictionHard["memory.available"] == "100Mi"
			}},
		{"evictionHard: {}", "no thresholds",
			func(s *Settings, _ string) bool {
				return s.Eviction.Thresholds != nil && len(s.Eviction.Thresholds) == 0
			}},
		{"evictionHard: null", "the default thresholds",
			func(s *Settings, _ string) bool { return s.Configuration.EvictionHard["memory.available"] == "100Mi" }},
		{"evictionHard: {containerfs.available: 5%}", "a warning",
			func(_ *Settings, log string) bool { return strings.Contains(log, "containerfs.available") }},
		{`containerLogMaxSize: "-1"`, "no rotation",
			func(s *Settings, _ string) bool { return s.Logs.MaxSize == math.MaxInt64 }},
		{`containerLogMaxSize: "0"`, "rotation at any size",
			func(s *Settings, _ string) bool { return s.Logs.MaxSize == 1 }},
		{"shutdownGracePeriod: 2500ms\nshutdownGracePeriodCriticalPods: 1500ms", "2s in all",
			func(s *Settings, _ string) bool { return shutdown.Total(s.Shutdown) == 2*time.Second }},
		{"shutdownGracePeriodByPodPriority: " + priorities, "5s in all",
			func(s *Settings, _ string) bool { return shutdown.Total(s.Shutdown) == 5*time.Second }},
		{"resolvConf: resolv.conf", "a path next to the file",
			func(s *Settings, _ string) bool { return s.ResolvConf == filepath.Join(l.Data, "resolv.conf") }},
	} {
		if err := os.WriteFile(l.Kubelet(), []byte(head+tc.fields), 0o600); err != nil {
			t.Fatal(err)
		}

		var log strings.Builder
		s, err := Load(config.Node{}, l, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil || !tc.holds(s, log.String()) {
			t.Errorf("%s: want %s, got %+v, the error %v and the log %q", tc.fields, tc.want, s, err, log.String())
		}
	}
}
