// Package snapshot holds what `proa why` knows about a cluster at one moment: objects, events, logs and the nodes'
// records, each with its time. Whatever has not been read, or may not be, is unknown rather than absent.
package snapshot

import (
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/kube/volumeusage"
)

// Resource is an API object: a typed one for built-in kinds, and an unstructured one otherwise. ConfigMaps and Secrets
// have only metadata. Its group and kind must be set.
type Resource interface {
	metav1.Object
	runtime.Object
}

// Kind describes an API kind that the API server can list.
type Kind struct {
	schema.GroupKind
	Namespaced bool
	Custom     bool // true if client-go has no Go type for the kind
}

// List identifies the objects of a kind in one namespace or, with Namespace "", in the whole cluster.
type List struct {
	schema.GroupKind
	Namespace string
}

// Snapshot holds the cluster state that has been read so far. A key that is missing from a map is unknown.
type Snapshot struct {
	Now     time.Time
	Kinds   []Kind
	Foreign bool     // the cluster is not proa
	Covered []string // unless it is nil, the only namespaces that the cluster-wide lists include

	Reports   map[types.UID]*Report
	Listeners map[types.UID]control.Listeners
	Storage   map[types.UID]control.Storage
	LostFiles map[string][]control.LostFiles         // by node
	Observed  map[observation.Pod]observation.Record // of Jobs whose pods were deleted

	VolumeUsage map[string][]volumeusage.Directory // by node

	// What the servers report beyond the API.
	Configuration control.Configuration
	Servers       []control.Status

	lists map[List][]Resource
}

// New returns a snapshot in which everything is unknown.
func New(now time.Time, kinds []Kind) *Snapshot {
	return &Snapshot{
		Now: now, Kinds: kinds, Reports: map[types.UID]*Report{}, Listeners: map[types.UID]control.Listeners{},
		Storage: map[types.UID]control.Storage{}, VolumeUsage: map[string][]volumeusage.Directory{},
		LostFiles: map[string][]control.LostFiles{}, Observed: map[observation.Pod]observation.Record{}, lists: map[List][]Resource{},
	}
}

// Add records the complete contents of a list.
func (s *Snapshot) Add(l List, objects []Resource) {
	byNamespace := map[List][]Resource{}
	for _, o := range objects {
		part := List{l.GroupKind, o.GetNamespace()}
		byNamespace[part] = append(byNamespace[part], o)
	}
	maps.Copy(s.lists, byNamespace)
	s.lists[l] = objects
}

// Objects returns the contents of a list, which the caller must not modify, and whether it has been read.
func (s *Snapshot) Objects(l List) (objects []Resource, known bool) {
	if s.Covered != nil && l.Namespace != "" && !slices.Contains(s.Covered, l.Namespace) {
		return nil, false
	}
	if objects, known = s.lists[l]; !known {
		_, known = s.lists[List{GroupKind: l.GroupKind}]
	}
	return objects, known
}

// Needs lists the data that the rules requested but the snapshot does not contain yet.
type Needs struct {
	// Lists holds the object lists to fetch. The value is true if the diagnosis depends on the list, and false if the
	// list would only improve a suggested fix.
	Lists     map[List]bool
	Reports   []*v1.Pod
	Running   []*v1.Pod // ready pods, one per controller, whose Reports need only logs and observations
	Listeners []*v1.Pod
	Storage   []*v1.Pod
	LostFiles []string // node names, with duplicates
	Observed  []observation.Pod
	Servers   bool // also the Configuration
	// VolumeUsage has node names, with duplicates.
	VolumeUsage []string
	// Bystanders are the pods that were read only as possible clients, and have no part in the result.
	Bystanders sets.Set[types.UID]
}

// NodeShutdown is the reason of the only Normal events in a snapshot. A node records one before it restarts a container
// that was stopped along with it.
const NodeShutdown = "NodeShutdown"
