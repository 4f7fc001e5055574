// Package stats reports the resource usage of the node and its pods: as the summary of the node's HTTP API, and as
// metrics in Prometheus' text format, both under the names that standard monitoring tools expect.
//
// It builds a statsapi.Summary from the runtime's ListPodSandboxStats, /proc, statfs and the pod directories.
//
//	host.go      /proc and statfs → Host
//	system.go    the cgroups of the agent, the runtime and all pods
//	pressure.go  pressure stall information
//	diskio.go    I/O counters of the node's disk
//	disk.go      disk usage of a directory tree
//	claims.go    usage of PersistentVolumeClaims
//	cadvisor.go  the runtime's container metrics
//	summary.go   PURE: Host, the runtime's stats, pods → Summary
//	provider.go  the I/O loop: reads it all, and remembers the last sample for rates
//	metrics.go   PURE: Summary → /metrics/resource and /metrics/cadvisor
package stats
