package proxy

import (
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/informer"
)

// byHost is the name of our index of the shared pod informer.
const byHost = "proxy.host"

// hostPods are this node's hostNetwork pods, from their binding until they have finished. The built-in load balancer
// leaves their ports alone, even before they listen: its socket on localhost would make their bind fail, and its rules
// would reject their probes for as long as the Service has no ready endpoint.
type hostPods []*v1.Pod

// serve reports whether a pod of the Service has the Service's port as its target port, which it need not declare.
func (pods hostPods) serve(s *v1.Service, p v1.ServicePort) bool {
	return slices.ContainsFunc(pods, func(pod *v1.Pod) bool { return selects(s, pod) && targetPort(pod, p) == p.Port })
}

func selects(s *v1.Service, pod *v1.Pod) bool {
	selector := s.Spec.Selector
	return len(selector) > 0 && pod.Namespace == s.Namespace && labels.ValidatedSetSelector(selector).Matches(labels.Set(pod.Labels))
}

// targetPort returns a pod's number for a Service's port, or 0 if it has none.
func targetPort(pod *v1.Pod, p v1.ServicePort) int32 {
	if p.TargetPort.Type == intstr.Int {
		return p.TargetPort.IntVal
	}
	for _, port := range containerPorts(pod) {
		if port.Name == p.TargetPort.StrVal && port.Protocol == p.Protocol {
			return port.ContainerPort
		}
	}
	return 0
}

func containerPorts(pods ...*v1.Pod) (ports []v1.ContainerPort) {
	for _, pod := range pods {
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			ports = append(ports, c.Ports...)
		}
	}
	return ports
}

func hostPorts(pod *v1.Pod) []v1.ContainerPort {
	return slices.DeleteFunc(containerPorts(pod), func(port v1.ContainerPort) bool { return port.HostPort == 0 })
}

// hostOf returns the node whose ports a pod uses, if any.
func hostOf(pod *v1.Pod) []string {
	usesHost := pod.Spec.HostNetwork || len(hostPorts(pod)) > 0
	if !usesHost || pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed {
		return nil
	}
	return []string{pod.Spec.NodeName}
}

// watchHostPods triggers a sync when the pods with ports of this host change, but not for updates of their status.
func (p *Proxy) watchHostPods(i cache.SharedIndexInformer) (err error) {
	if p.podsOn, err = informer.Index(i, byHost, hostOf); err != nil {
		return err
	}
	touch := func(any) {
		p.mu.Lock()
		p.hostPodsChanged = true
		p.mu.Unlock()
		p.notify()
	}
	r, err := i.AddEventHandler(cache.FilteringResourceEventHandler{
		FilterFunc: func(o any) bool {
			pod, ok := o.(*v1.Pod)
			return !ok || slices.Contains(hostOf(pod), p.config.Node) // not ok for a deletion that was missed
		},
		Handler: cache.ResourceEventHandlerFuncs{AddFunc: touch, DeleteFunc: touch, UpdateFunc: func(before, after any) {
			if old, now := before.(*v1.Pod), after.(*v1.Pod); old.UID != now.UID || !maps.Equal(old.Labels, now.Labels) {
				touch(after)
			}
		}},
	})
	if err == nil {
		p.synced = append(p.synced, r.HasSyncedChecker())
	}
	return err
}

// updateHostPods reads the pods, and frees their ports on localhost. It reports whether they have changed.
func (p *Proxy) updateHostPods() bool {
	p.mu.Lock()
	changed := p.hostPodsChanged
	p.hostPodsChanged = false
	p.mu.Unlock()
	if !changed {
		return false
	}

	before := len(p.hostPods)
	p.hostPods, p.mappedPods = nil, nil
	for _, pod := range p.podsOn(p.config.Node) {
		if pod.Spec.HostNetwork {
			p.hostPods = append(p.hostPods, pod)
		} else {
			p.mappedPods = append(p.mappedPods, pod)
		}
	}
	p.owners.stale = true
	if before > 0 {
		p.owners.holds.PodsChanged(time.Now())
	}

	if p.config.Localhost != nil {
		p.config.Localhost.PodsChanged()
		p.reserveLocalhost()
	}
	return true
}
