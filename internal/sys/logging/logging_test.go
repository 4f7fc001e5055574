package logging

import (
	"log/slog"
	"testing"

	"k8s.io/klog/v2"
)

func TestDebugLoggingCoversTheKubernetesLibraries(t *testing.T) {
	defer klog.CaptureState().Restore()
	defer slog.SetDefault(slog.Default())
	t.Setenv("PROA_DEBUG", "1")

	if err := SetUp(""); err != nil {
		t.Fatal(err)
	}
	for verbosity, want := range map[klog.Level]bool{2: true, 3: false} {
		if got := klog.V(verbosity).Enabled(); got != want {
			t.Errorf("klog.V(%d).Enabled() = %t, want %t", verbosity, got, want)
		}
	}
}
