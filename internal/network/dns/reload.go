package dns

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/miekg/dns"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/kube/corefile"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/sys/pace"
)

// corefileWait bounds how long queries wait for the ConfigMap at startup. After that, the server keeps the Corefile
// of its last run, or uses the default.
const corefileWait = 3 * time.Second

const corefileKey = corefile.Namespace + "/" + corefile.ConfigMap

// NewCorefileInformer returns an informer for Config.ConfigMaps or Config.NewCustomInformer that needs access only to the
// ConfigMap with that name.
func NewCorefileInformer(client kubernetes.Interface, name string) cache.SharedIndexInformer {
	return coreinformers.NewFilteredConfigMapInformer(client, corefile.Namespace, 0, nil, func(o *metav1.ListOptions) {
		o.FieldSelector = "metadata.name=" + name
	})
}

// reloader keeps a server's blocks in step with the ConfigMap.
type reloader struct {
	server     *Server
	configMaps cache.SharedIndexInformer
	custom     customFiles
	recorder   record.EventRecorder
	changed    chan struct{}     // capacity 1
	seen       map[string]string // the files that were last loaded or rejected
	restored   bool              // the server has started with the Corefile of its last run
}

// newReloader loads the Corefile of the last run or the default, and registers for changes.
func newReloader(s *Server, c Config) (*reloader, error) {
	r := &reloader{
		server: s, configMaps: c.ConfigMaps, custom: customFiles{newInformer: c.NewCustomInformer}, recorder: c.Recorder,
		changed: make(chan struct{}, 1), seen: corefile.Default(c.Domain),
	}
	if c.NewCustomInformer == nil {
		r.custom.informer = c.ConfigMaps
	}
	if err := s.load(r.seen); err != nil {
		return nil, err
	}
	if last, err := ReadSnapshot(c.SnapshotPath); err == nil && s.load(last.Corefile) == nil {
		r.seen = last.Corefile
		r.restored = true
	}
	return r, errors.Join(r.watch(r.configMaps, corefileKey), r.watch(r.configMaps, customKey),
		r.watch(informer.Services(c.Informers).Informer(), corefile.Namespace+"/"+corefile.Service))
}

func (r *reloader) watch(objects cache.SharedIndexInformer, key string) error {
	signal := func(o any) {
		if changed, _ := cache.DeletionHandlingMetaNamespaceKeyFunc(o); changed == key {
			r.signal()
		}
	}
	_, err := objects.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: signal, DeleteFunc: signal, UpdateFunc: func(_, o any) { signal(o) }})
	return err
}

func (r *reloader) signal() { pace.Wake(r.changed) }

// loadFirst loads what it can read within corefileWait. It prefers the last run's Corefile to an incomplete one.
func (r *reloader) loadFirst(ctx context.Context) {
	bounded, cancel := context.WithTimeout(ctx, corefileWait)
	defer cancel()
	if !cache.WaitFor(bounded, "", r.configMaps.HasSyncedChecker()) {
		return
	}
	configMap, data, complete := r.files(ctx)
	if !complete && cache.WaitFor(bounded, "", r.custom.informer.HasSyncedChecker()) {
		configMap, data, complete = r.files(ctx)
	}
	if !complete && r.restored {
		return
	}
	if !complete {
		r.server.log.Warn("DNS starts without the Corefile's custom files, and loads them once it can read them", "configMap", customKey)
	}
	r.reload(configMap, data)
}

func (r *reloader) run(ctx context.Context) {
	defer r.custom.stop()
	if !cache.WaitFor(ctx, "", r.configMaps.HasSyncedChecker()) {
		return
	}
	for {
		if configMap, data, complete := r.files(ctx); complete {
			r.reload(configMap, data)
		}
		select {
		case <-r.changed:
		case <-ctx.Done():
			return
		}
	}
}

// files returns the Corefile's ConfigMap, if it exists, and the files to load. They are not complete while the custom
// files that they refer to have not been read.
func (r *reloader) files(ctx context.Context) (_ *v1.ConfigMap, data map[string]string, complete bool) {
	zone := r.server.zone
	data = corefile.Default(zone.Domain)
	stored, _, _ := r.configMaps.GetStore().GetByKey(corefileKey)
	configMap, exists := stored.(*v1.ConfigMap)
	if service, _ := zone.Catalog.Service(corefile.Namespace, corefile.Service); exists && corefile.ForBuiltIn(configMap, service) {
		data = configMap.Data
	}
	if !corefile.RefersToCustom(data) {
		r.custom.stop()
		return configMap, data, true
	}
	r.startCustom(ctx)
	complete = r.custom.newInformer == nil || r.custom.informer.HasSynced()
	return configMap, corefile.Files(data, r.custom.data()), complete
}

// reload loads the Corefile if it has changed. Like CoreDNS, it keeps the previous one if the new one is invalid.
func (r *reloader) reload(configMap *v1.ConfigMap, data map[string]string) {
	s := r.server
	if maps.Equal(data, r.seen) {
		return
	}
	r.seen = data
	if err := s.load(data); err != nil {
		inEffect := "DNS keeps its previous configuration"
		if maps.Equal(*s.files.Load(), corefile.Default(s.zone.Domain)) {
			inEffect = "DNS uses the default Corefile"
		}
		s.log.Error("The Corefile is invalid; "+inEffect, "configMap", corefileKey, "err", err)
		r.recorder.Eventf(configMap, v1.EventTypeWarning, "InvalidCorefile", "%s: %v", inEffect, err)
		return
	}
	s.saver.signal()
	s.log.Info("Loaded the Corefile", "configMap", corefileKey)
}

func (s *Server) load(data map[string]string) error {
	parsed, err := corefile.Parse(data)
	if err != nil {
		return err
	}
	s.generation.Add(1)
	all := s.newBlocks(parsed)
	// The node's clusterDomain may have changed since the ConfigMap was created, and its pods search that domain.
	domain := dns.CanonicalName(s.zone.Domain)
	if b := all.find(domain); b != nil && b.Kubernetes != nil && !slices.Contains(b.Kubernetes.Zones, domain) {
		b.Kubernetes.Zones = append(corefile.Zones{domain}, b.Kubernetes.Zones...)
	}
	s.blocks.Store(&all)
	s.files.Store(&data)
	return nil
}
