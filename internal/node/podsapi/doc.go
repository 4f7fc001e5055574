// Package podsapi implements the pods API (k8s.io/kubelet/pkg/apis/pods), by which monitoring agents read the node's
// pods without the API server. It includes static pods but not mirror pods. It serves the node's local statuses,
// which may be newer than those in the API server.
package podsapi
