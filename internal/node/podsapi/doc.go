// Package podsapi implements the pods API (k8s.io/kubelet/pkg/apis/pods), by which monitoring agents read the node's
// pods without the API server. It includes static pods but not mirror pods. Statuses are those that the node knows,
// which the API server may not have yet.
package podsapi
