// Package evict evicts pods before the node runs out of memory, disk or process IDs, and pods that use more local storage than their
// limits allow.
//
// The inputs are the eviction signals (available resources), the thresholds and each pod's usage. The outputs are the node's
// pressure conditions, the resources to reclaim first, and the pods to evict with the reasons.
//
// At most one pod is evicted for a threshold in each round, so that the next round sees the effect.
package evict
