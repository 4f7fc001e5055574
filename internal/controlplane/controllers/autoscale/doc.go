// Package autoscale implements the HorizontalPodAutoscaler controller. It reads
// metrics and sets the replicas of the autoscaler's target.
//
//	scale + metrics + pods + history ──Decide──▶ replicas, status, events, history
//
// These files have no side effects:
//
//	decide.go   the decision
//	propose.go  the replicas that one metric demands
//	pods.go     which pods count for a metric
//	limits.go   how fast and how far the replicas may change
//
// read.go reads the metrics APIs: resource, custom and external metrics.
// controller.go has the loop.
package autoscale
