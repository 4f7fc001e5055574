package volume

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/csi"
)

// republishEvery is how often a driver that asks for it (CSIDriver requiresRepublish) publishes a volume again, mostly to get new tokens.
const republishEvery = time.Minute

// CSI has drivers mount volumes.
type CSI interface {
	// Mount publishes the volume in dir, once, or again if so asked.
	Mount(ctx context.Context, v *csi.Volume, dir string, again bool) (csi.Mounted, error)
	// Unmount removes what Mount made in dir, also before a restart.
	Unmount(ctx context.Context, dir string) error
	// Expand has the driver enlarge the volume in dir, if its PersistentVolume has become larger.
	Expand(ctx context.Context, v *csi.Volume, dir string) error
}

var _ CSI = (*csi.Manager)(nil)

var errNoCSI = errors.New("this node has no CSI drivers")

// csiVolume is a volume that a CSI driver mounts.
type csiVolume struct {
	// inline is set for a volume that lives and dies with the pod, nil for a PersistentVolume.
	inline  *v1.CSIVolumeSource
	mounted csi.Mounted
}

var (
	_ volumeType = (*csiVolume)(nil)
	_ expandable = (*csiVolume)(nil)
)

func (*csiVolume) plugin() string                        { return csi.PluginFolder }
func (c *csiVolume) hostPath(*podVolume) (string, error) { return c.mounted.Path, nil }

func (c *csiVolume) request(v *podVolume) *csi.Volume {
	return &csi.Volume{Pod: v.pod, Name: v.name, Persistent: v.persistent, Inline: c.inline, ReadOnly: v.readOnly}
}

// setUp has the driver publish the volume and gives it to the pod's group where that is not the driver's to do.
func (c *csiVolume) setUp(ctx context.Context, m *Manager, v *podVolume, _ *inputs) (err error) {
	if m.cfg.CSI == nil {
		return errNoCSI
	}
	if err := makeVolumeDir(v.dir); err != nil {
		return err
	}
	if c.mounted, err = m.cfg.CSI.Mount(ctx, c.request(v), v.dir, false); err != nil {
		return err
	}
	if c.mounted.Fresh && c.inline != nil {
		// An inline volume begins empty with every publishing, also with that after a reboot.
		if err := markFirstMount(v.dir); err != nil {
			return err
		}
	}
	if c.mounted.Fresh && c.mounted.Expands { // it may have been enlarged while no pod had it
		if err := m.cfg.CSI.Expand(ctx, c.request(v), v.dir); err != nil {
			m.cfg.Log.Warn("Failed to expand a volume, will retry", pods.LogAttr(v.pod), "volume", v.name, "err", err)
		}
	}
	err = onFirstMount(v.dir, func() error {
		if !c.mounted.ApplyFSGroup {
			return nil
		}
		return setGroup(c.mounted.Path, fsGroup(v.pod), false, changePolicy(v.pod))
	})
	if err != nil {
		// The next try publishes it again.
		return errors.Join(fmt.Errorf("applyFSGroup failed for vol %s: %w", v.name, err), m.cfg.CSI.Unmount(ctx, v.dir))
	}
	return nil
}

func (c *csiVolume) expander(m *Manager, v *podVolume) func(context.Context) error {
	if !c.mounted.Expands {
		return nil
	}
	request, dir := c.request(v), v.dir
	return func(ctx context.Context) error { return m.cfg.CSI.Expand(ctx, request, dir) }
}

// republishTask has drivers publish the volumes of one pod again. It runs beside everything else, since a driver may hang.
type republishTask struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// stop ends the task, if there is one, and waits for its end.
func (t *republishTask) stop() {
	if t != nil {
		t.cancel()
		<-t.done
	}
}

// republish asks the drivers that want it to publish the pod's volumes once more, unless they still work on the last request. It does
// not wait for them. The caller holds the state's lock.
func (m *Manager) republish(ctx context.Context, state *podState) {
	if t := state.republishing; t != nil {
		select {
		case <-t.done:
		default:
			return
		}
	}
	volumes := map[string]*csi.Volume{} // by folder
	for _, v := range state.volumes {
		if c, is := v.kind.(*csiVolume); is && c.mounted.Republish {
			v.pod = state.pod
			volumes[v.dir] = c.request(v)
		}
	}
	if len(volumes) == 0 {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	task := &republishTask{cancel, make(chan struct{})}
	state.republishing = task
	m.tasks.Go(func() {
		defer close(task.done)
		defer cancel()
		for dir, v := range volumes {
			if _, err := m.cfg.CSI.Mount(ctx, v, dir, true); err != nil && ctx.Err() == nil {
				m.cfg.Log.Warn("Failed to republish volume", pods.LogAttr(v.Pod), "volume", v.Name, "err", err)
			}
		}
	})
}

// republishes reports whether a driver wants to publish one of the pod's volumes again from time to time.
func (s *podState) republishes() bool {
	for _, v := range s.volumes {
		if c, is := v.kind.(*csiVolume); is && c.mounted.Republish {
			return true
		}
	}
	return false
}

// unmountCSI has the drivers unpublish what they published in a pod's folder. The bind mounts of subPaths go first: they would keep
// the drivers' mounts busy.
func (m *Manager) unmountCSI(ctx context.Context, podDir string) error {
	published, err := filepath.Glob(filepath.Join(podDir, volumesFolder, csi.PluginFolder, "*"))
	if err != nil || len(published) == 0 {
		return err
	}
	if m.cfg.CSI == nil {
		return errNoCSI
	}
	if err := unmountBelow(filepath.Join(podDir, subPathsFolder)); err != nil {
		return err
	}
	var errs []error
	for _, dir := range published {
		if err := m.cfg.CSI.Unmount(ctx, dir); err != nil {
			errs = append(errs, fmt.Errorf("unmount volume %s: %w", filepath.Base(dir), err))
		}
	}
	return errors.Join(errs...)
}
