// Package evict evicts pods before the node runs out of memory, disk or process IDs, and pods that use more local storage than their
// limits allow.
//
// In: signals (how much is left), thresholds, what each pod uses. Out: the node's pressure conditions, what to reclaim
// first, and which pod to evict and why.
//
//	threshold.go   PURE: signals against thresholds, with grace periods and the time that a condition stays true
//	rank.go        PURE: the order in which pods are evicted
//	limits.go      PURE: pods over their own local-storage limits
//	decide.go      PURE: Decide(Input) Output combines them
//	observe.go     PURE: a stats summary → Input
//	manager.go     the I/O loop: every 10 s; pods are measured only when there is a reason to
//
// At most one pod is evicted for a threshold in each round, so that the next round sees the effect.
package evict
