package podlife

// collectGarbage removes exited containers except the newest ones, which `kubectl logs --previous` needs. It
// also removes old sandboxes that have no containers left.
func (d *decision) collectGarbage() {
	if d.mem.Stop != nil || !d.mem.Admitted || d.mem.RestartAll != nil {
		return
	}
	used := map[string]bool{}
	kept := map[string]int{}
	for _, v := range d.containers {
		if v.inRuntime {
			used[v.inst.SandboxID] = true
		}
	}
	for _, inst := range d.untrackedInstances() {
		v := d.container(inst.Name)
		switch {
		case inst.Alive():
			d.stopUntrackedInstances(d.in.Now.Add(d.gracePeriod()), "a newer instance of the container exists, or it should not be running")
			used[inst.SandboxID] = true
		case v != nil && inst.State == InstanceExited && kept[inst.Name] < d.in.Policy.MaxDeadContainers:
			kept[inst.Name]++
			used[inst.SandboxID] = true
		default:
			d.removeInstance(inst, "only newer instances are retained")
			used[inst.SandboxID] = true
		}
	}
	current := d.sandbox()
	for _, s := range d.in.Observed.Sandboxes {
		if d.wasStopped(s.ID) && !used[s.ID] && current != nil && s.ID != current.ID && s.Attempt < current.Attempt {
			d.request(Action{ID: "remove-sandbox:" + s.ID, Kind: RemoveSandbox, SandboxID: s.ID, Why: "a newer sandbox replaced it"})
		}
	}
}

func (d *decision) removeInstance(inst Instance, why string) {
	d.request(Action{
		ID: "remove:" + inst.ID, Kind: RemoveContainer, Container: inst.Name, ContainerID: inst.ID, Why: why,
	})
}
