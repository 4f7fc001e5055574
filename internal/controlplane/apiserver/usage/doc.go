// Package usage serves metrics.k8s.io: the CPU and memory usage of nodes and pods.
//
// Nothing is collected in the background. A request for metrics reads the counters of the nodes (/stats/summary). CPU
// usage is the difference between the new sample and the previous one. If the previous sample is too old, two samples
// are taken a second apart.
//
//	sampler.go  the two samples of a node
//	rate.go     pure: two samples → usage
//	storage.go  NodeMetrics and PodMetrics
package usage
