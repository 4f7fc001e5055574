package podlife

// startEphemeralContainers starts each ephemeral container once, regardless of the state of the other containers.
func (d *decision) startEphemeralContainers() {
	for _, v := range d.withRole(Ephemeral) {
		switch {
		case v.alive():
			d.continueKill(v, true)
		case v.inst == nil:
			d.startContainer(v, "it was added as an ephemeral container")
		case v.inst.State == InstanceCreated:
			d.startContainer(v, "it was added as an ephemeral container")
		}
	}
}
