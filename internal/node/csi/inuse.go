package csi

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// reportInUse calls writeInUse, and leaves the retries to KeepReported: an unmount is not repeated once its record is gone.
func (m *Manager) reportInUse(ctx context.Context) error {
	err := m.writeInUse(ctx)
	if err != nil {
		m.ReportAgain()
	}
	return err
}

// writeInUse sets the Node's status.volumesInUse from the vol_data.json files on disk. Listing a
// volume keeps the attach/detach controller from detaching it, so this must happen before the
// driver mounts the volume.
func (m *Manager) writeInUse(ctx context.Context) error {
	m.reporting.Lock()
	defer m.reporting.Unlock()
	all, err := records(filepath.Join(m.cfg.Pods, "*", "volumes", PluginDir, "*"))
	if err != nil {
		return err
	}
	inUse := []v1.UniqueVolumeName{}
	for _, r := range all {
		if r.Attachment != "" {
			inUse = append(inUse, v1.UniqueVolumeName(pluginName+"/"+r.Driver+"^"+r.Handle))
		}
	}
	slices.Sort(inUse)
	inUse = slices.Compact(inUse)

	// The last write proves nothing, because the Node may have been replaced since.
	node, err := m.cfg.Client.CoreV1().Nodes().Get(ctx, m.cfg.Node, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("report volumes in use: %w", err)
	}
	if slices.Equal(node.Status.VolumesInUse, inUse) {
		return nil
	}

	patch, err := json.Marshal(map[string]any{"status": map[string]any{"volumesInUse": inUse}})
	if err != nil {
		return err
	}
	if _, err := m.cfg.Client.CoreV1().Nodes().Patch(ctx, m.cfg.Node, types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
		return fmt.Errorf("report volumes in use: %w", err)
	}
	return nil
}
