package podlife

import "fmt"

// setWaiting computes the waiting state of each container that does not run.
func (d *decision) setWaiting() {
	for _, v := range d.containers {
		v.mem.Waiting = d.waitingOf(v)
	}
}

func (d *decision) waitingOf(v *containerState) *Waiting {
	if v.alive() {
		return nil
	}
	if v.inRuntime && v.inst.State == InstanceCreated {
		if _, starting := d.in.InFlight[startID(v, v.inst.Attempt)]; starting {
			return nil // a recorded failure is that of an earlier attempt
		}
	}
	stopping := d.mem.Stop != nil
	ended := v.exited() && (stopping || v.role == Ephemeral || !d.shouldRestart(v))
	if ended {
		return nil
	}
	if w := v.mem.Image.waiting(); w != nil {
		return w
	}
	if w := d.volumeWaiting(v.spec); w != nil {
		return w
	}
	b := v.mem.BackOff
	if v.exited() && b.Instance == v.inst.ID && b.Wait > 0 {
		if v.role == Sidecar && v.inst.ExitCode == 0 {
			return nil // as in the kubelet, a sidecar that exited with code 0 shows Completed, not CrashLoopBackOff
		}
		return &Waiting{
			Reason:  "CrashLoopBackOff",
			Message: fmt.Sprintf("back-off %s restarting failed container=%s pod=%s", b.Wait, v.spec.Name, podName(d.in.Pod)),
		}
	}
	return v.mem.StartFailure
}
