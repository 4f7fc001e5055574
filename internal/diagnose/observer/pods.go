package observer

import (
	"maps"
	"net/netip"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/observation"
)

// Config describes the pods and the node's settings for them.
type Config struct {
	// Local has the complete objects of at least this node's pods. All has the metadata and addresses of all pods whose
	// packets this node may drop. They can be the same informer.
	Local, All     cache.SharedIndexInformer
	Domain         string
	ResolvConf     string // the file whose search domains pods inherit
	SeccompDefault bool
}

// Start makes the Observer accept observations.
func (o *Observer) Start(c Config) error {
	podsAt, err := informer.Index(c.All, "observer.address", addressesOf)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cfg, o.podsAt = c, podsAt
	return err
}

// addressesOf returns the addresses that belong to the pod alone. Those of a finished pod may have been reassigned.
func addressesOf(p *v1.Pod) (ips []string) {
	if p.Spec.HostNetwork || p.Status.Phase == v1.PodSucceeded || p.Status.Phase == v1.PodFailed {
		return nil
	}
	for _, ip := range p.Status.PodIPs {
		ips = append(ips, ip.IP)
	}
	return ips
}

type attachment struct {
	sandbox string
	pod     observation.Pod
}

// Attach assigns addresses to a pod of this node. A pod can fail before the API has them.
func (o *Observer) Attach(sandbox string, pod observation.Pod, addrs []netip.Addr) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, a := range addrs {
		o.attached[a] = attachment{sandbox, pod}
	}
}

// Detach releases the addresses of a sandbox.
func (o *Observer) Detach(sandbox string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.attached, func(_ netip.Addr, a attachment) bool { return a.sandbox == sandbox })
}

// podAt returns the pod with an address, unless several pods claim it. The caller holds o.mu.
func (o *Observer) podAt(addr netip.Addr) (pod observation.Pod, known bool) {
	if a, ok := o.attached[addr]; ok || o.podsAt == nil {
		return a.pod, ok
	}
	if found := o.podsAt(addr.String()); len(found) == 1 {
		return observation.PodOf(found[0]), true
	}
	return pod, false
}

// object returns a pod's API object, or nil. The caller holds o.mu.
func (o *Observer) object(pod observation.Pod) *v1.Pod {
	if o.podsAt == nil {
		return nil
	}
	for _, pods := range []cache.SharedIndexInformer{o.cfg.Local, o.cfg.All} {
		item, _, _ := pods.GetStore().GetByKey(pod.Namespace + "/" + pod.Name)
		if p, ok := item.(*v1.Pod); ok && observation.PodOf(p) == pod {
			return p
		}
	}
	return nil
}

// The first packet of a pod on another node can arrive before its status does. It is retried once, after statusDelay.
const (
	statusDelay = 700 * time.Millisecond
	maxWaiting  = 256
)

// Packet records a failed connection for the pod with the source address.
func (o *Observer) Packet(source netip.Addr, f observation.Failure) {
	seen := observation.Once(f, time.Now())
	if o.recordAt(source, seen) {
		return
	}
	select {
	case o.waiting <- struct{}{}:
		time.AfterFunc(statusDelay, func() {
			o.recordAt(source, seen)
			<-o.waiting
		})
	default:
	}
}

func (o *Observer) recordAt(source netip.Addr, seen observation.Observation) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	pod, known := o.podAt(source)
	if known {
		o.record(pod, seen)
	}
	return known
}

// gapsOf returns what a pod's own settings hide. p may be nil.
func gapsOf(p *v1.Pod) (gaps []observation.Gap) {
	switch {
	case p == nil:
		return nil
	case p.Spec.HostNetwork:
		gaps = append(gaps, observation.Gap{What: "DNS lookups and connections", Because: "the pod uses hostNetwork"})
	case p.Spec.DNSPolicy == v1.DNSDefault || p.Spec.DNSPolicy == v1.DNSNone:
		gaps = append(gaps, observation.Gap{What: "lookups at other DNS servers", Because: "the pod's dnsPolicy is " + string(p.Spec.DNSPolicy)})
	}
	if p.Spec.RuntimeClassName != nil {
		gaps = append(gaps, observation.Gap{What: "system calls", Because: "the pod has a RuntimeClass"})
	}
	return gaps
}
