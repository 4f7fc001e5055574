package app

import (
	"log/slog"
	"testing"

	kubelet "k8s.io/kubelet/config/v1beta1"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/node/settings"
)

// TestKubeletPort checks that a node's port stays the same over restarts, that only the primary
// cluster has the kubelet's, and that a port in the settings is used or refused.
func TestKubeletPort(t *testing.T) {
	node := func(primary bool) *server {
		configuration, err := settings.New(kubelet.KubeletConfiguration{}, false)
		if err != nil {
			t.Fatal(err)
		}
		return &server{
			layout: layout.Layout{Data: t.TempDir()}, cluster: cluster{Node: "node"}, settings: configuration, log: slog.Default(), primary: primary,
		}
	}
	start := func(s *server) int {
		t.Helper()
		if err := s.listenKubelet(); err != nil {
			t.Fatal(err)
		}
		listener := s.kubelet
		t.Cleanup(func() { listener.Close() })
		return s.kubeletPort()
	}
	first, second := node(true), node(false)
	start(first) // any port if another program has the kubelet's
	port := start(second)
	if port == usualKubeletPort {
		t.Error("the second cluster has the kubelet's port")
	}
	first.kubelet.Close()
	second.kubelet.Close()
	saved, err := readCluster(second.layout.Cluster())
	if err != nil || saved.KubeletPort != port {
		t.Errorf("saved port %d, want %d, %v", saved.KubeletPort, port, err)
	}
	second.cluster = saved
	if again := start(second); again != port {
		t.Errorf("port %d is %d after a restart", port, again)
	}
	first.settings.Port = int32(port)
	if err := first.listenKubelet(); err == nil {
		first.kubelet.Close()
		t.Errorf("port %d is configured and in use, but another was used", port)
	}
}
