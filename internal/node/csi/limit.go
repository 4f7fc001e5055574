package csi

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
)

const reasonAttachLimit = "VolumeAttachmentLimitExceeded"

// limitPeriod returns how often to ask a driver for its volume limit, or 0 if the limit is constant. object may be nil.
func limitPeriod(object *storagev1.CSIDriver) time.Duration {
	if object == nil || object.Spec.NodeAllocatableUpdatePeriodSeconds == nil {
		return 0
	}
	return time.Duration(min(*object.Spec.NodeAllocatableUpdatePeriodSeconds, maxPeriodSeconds)) * time.Second
}

// maxPeriodSeconds keeps a period within the range of time.Duration.
const maxPeriodSeconds = 1 << 32

// objectInterval is the longest time for which a new or changed CSIDriver object goes unnoticed.
const objectInterval = time.Minute

// startLimitUpdates keeps the driver's volume limit in the CSINode current, until stop is called.
func (m *Manager) startLimitUpdates(ctx context.Context, d *driver) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { m.updateLimitPeriodically(ctx, d) })
	return func() {
		cancel()
		wg.Wait()
	}
}

func (m *Manager) updateLimitPeriodically(ctx context.Context, d *driver) {
	for updated := time.Now(); ; {
		wait := objectInterval
		object, err := m.driverObject(ctx, d.name)
		if period := limitPeriod(object); err == nil && period > 0 {
			if time.Since(updated) >= period {
				m.updateLimit(ctx, d)
				updated = time.Now()
			}
			wait = min(wait, period-time.Since(updated))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// updateLimit asks the driver for its node info again, unless a newer instance has replaced it.
func (m *Manager) updateLimit(ctx context.Context, d *driver) {
	if current, _ := m.drivers.get(d.name); current != d {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	if err := m.reportDriver(ctx, d); err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		m.cfg.Log.Warn("Failed to update the volume limit of a CSI driver", "driver", d.name, "err", err)
	}
}

// exceedsLimit reports whether a driver with a changing limit has found no room on this node for the volume.
func exceedsLimit(object *storagev1.CSIDriver, a *storagev1.VolumeAttachment) bool {
	e := a.Status.AttachError
	return limitPeriod(object) > 0 && !a.Status.Attached && e != nil && e.ErrorCode != nil && *e.ErrorCode == int32(codes.ResourceExhausted)
}

// rejectOverLimit fails the volume's pod, and returns the reason as an error. It first corrects the limit, so that the
// scheduler puts the pod's replacement on another node.
func (m *Manager) rejectOverLimit(ctx context.Context, d *driver, v *Volume) error {
	m.updateLimit(ctx, d)
	message := fmt.Sprintf("Node has reached its volume attachment limit, rejecting pod. unattached volumes=[%s]", v.Name)
	m.cfg.Events.Event(v.Pod, v1.EventTypeWarning, reasonAttachLimit, message)
	m.cfg.FailPod(v.Pod.UID, reasonAttachLimit, "Pod was rejected: "+message)
	return errors.New(message)
}
