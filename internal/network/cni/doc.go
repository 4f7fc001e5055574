// Package cni attaches pods to the network by CNI plugins, in place of internal/network/podnet.
//
// In: a folder of network configurations, of which the first by name counts, as for other
// container runtimes; folders of plugins. Out: what the plugins make, and the pod's addresses.
// State: a file for each attached sandbox, written before the first plugin runs, so that what a
// crash has interrupted is removed by the same plugins with the same configuration. The files
// outlive a reboot, as the plugins' own records of used addresses do.
//
//	Attach ─▶ file ─▶ ADD of each plugin ─▶ file with the addresses
//	Detach ─▶ DEL of each plugin, in reverse ─▶ no file
package cni
