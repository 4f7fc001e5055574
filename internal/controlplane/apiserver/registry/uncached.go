package registry

import (
	"context"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/apiserver/pkg/storage"
)

// withoutCache lists the resources that are served directly from etcd, because a watch cache would not pay off. Even an idle
// cache costs memory, a timer every second, and etcd progress notifications. Events are listed because they are numerous,
// short-lived and rarely read. The other resources have few objects, rarely change, and are read through informers.
var withoutCache = map[schema.GroupResource]bool{
	{Resource: "events"}:                         true,
	{Group: "events.k8s.io", Resource: "events"}: true,
	{Resource: "podtemplates"}:                   true,

	{Group: "admissionregistration.k8s.io", Resource: "mutatingadmissionpolicies"}:         true,
	{Group: "admissionregistration.k8s.io", Resource: "mutatingadmissionpolicybindings"}:   true,
	{Group: "admissionregistration.k8s.io", Resource: "mutatingwebhookconfigurations"}:     true,
	{Group: "admissionregistration.k8s.io", Resource: "validatingadmissionpolicies"}:       true,
	{Group: "admissionregistration.k8s.io", Resource: "validatingadmissionpolicybindings"}: true,
	{Group: "admissionregistration.k8s.io", Resource: "validatingwebhookconfigurations"}:   true,
	{Group: "apiregistration.k8s.io", Resource: "apiservices"}:                             true,
	{Group: "certificates.k8s.io", Resource: "clustertrustbundles"}:                        true,
	{Group: "certificates.k8s.io", Resource: "podcertificaterequests"}:                     true,
	{Group: "flowcontrol.apiserver.k8s.io", Resource: "flowschemas"}:                       true,
	{Group: "flowcontrol.apiserver.k8s.io", Resource: "prioritylevelconfigurations"}:       true,
	{Group: "rbac.authorization.k8s.io", Resource: "clusterrolebindings"}:                  true,
	{Group: "rbac.authorization.k8s.io", Resource: "clusterroles"}:                         true,
	{Group: "rbac.authorization.k8s.io", Resource: "rolebindings"}:                         true,
	{Group: "rbac.authorization.k8s.io", Resource: "roles"}:                                true,
	{Group: "resource.k8s.io", Resource: "devicetaintrules"}:                               true,
	{Group: "storage.k8s.io", Resource: "csistoragecapacities"}:                            true,
	{Group: "storage.k8s.io", Resource: "volumeattributesclasses"}:                         true,
	{Group: "storagemigration.k8s.io", Resource: "storageversionmigrations"}:               true,
}

// withBookmarks makes an uncached storage send watch bookmarks, to clients that allow them, whenever etcd reports
// progress. Bookmarks let a client resume its watch after an etcd compaction.
type withBookmarks struct{ storage.Interface }

func (s withBookmarks) Watch(ctx context.Context, key string, o storage.ListOptions) (watch.Interface, error) {
	o.ProgressNotify = o.Predicate.AllowWatchBookmarks
	return s.Interface.Watch(ctx, key, o)
}
