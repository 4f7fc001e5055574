// Package podresources implements the pod resources API (k8s.io/kubelet/pkg/apis/podresources), by which monitoring
// agents and device plugins learn which containers have which devices. CPUs and memory are never assigned exclusively
// on this node, so responses list none.
package podresources
