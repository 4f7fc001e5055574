package selective

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/kube/copymark"
	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// namespaceRestore is the part of a restore that concerns a whole namespace.
type namespaceRestore struct {
	*restore
	saved     *v1.Namespace
	namespace *v1.Namespace // as it is, or is to be created
	exists    bool
	// isNew is set if a restore creates the namespace: this one, or one that it completes.
	isNew bool
	// isMarked is set if the namespace may have the annotations of an unfinished restore.
	isMarked bool

	items    []*item
	outcomes map[objectName]*step

	nodeList    []v1.Node
	nodes       map[string]*v1.Node
	savedTaints map[string][]v1.Taint
	isolation   isolation // of a copy

	volumes  clusterVolumes
	incoming map[*item]*pendingClaim // the missing claims that get data
	released []restoring.Patch       // of the volumes that the claims had
}

func (n *namespaceRestore) isCopy() bool { return n.AsNamespace != n.Namespace }

// prepare decides what becomes of the saved objects, and stages the claims' data. It changes nothing in the cluster.
func (n *namespaceRestore) prepare(s *state, info archive.Info) error {
	for _, step := range []func(*state) error{n.findNamespace, n.readNodes, n.readObjects} {
		if err := step(s); err != nil {
			return err
		}
	}
	if err := n.data.RequireRelease(n.ctx, "a namespace can be restored only if all servers run this release"); err != nil {
		return err
	}
	if err := n.omitUnserved(); err != nil {
		return err
	}

	p, err := n.plan()
	if err != nil {
		return err
	}
	volumes, err := s.volumes(n.ctx)
	if err != nil {
		return err
	}
	if err := n.prepareVolumes(p, volumes, info); err != nil {
		return err
	}
	return n.checkRestarts(imagesOf(n.items))
}

func savedNamespace(ctx context.Context, s *state, name string) (*v1.Namespace, error) {
	object, err := s.get(ctx, namespacesDir+"/"+name)
	switch saved, exists := object.(*v1.Namespace); {
	case err != nil:
		return nil, err
	case !exists:
		return nil, AbsentError("the backup has no namespace " + name)
	case saved.DeletionTimestamp != nil:
		return nil, AbsentError("namespace " + name + " was being deleted during the backup")
	default:
		return saved, nil
	}
}

// unfinishedSince returns the time of the backup from which a namespace is partly restored.
func unfinishedSince(namespace *v1.Namespace) (backup time.Time, isUnfinished bool) {
	backup, err := time.Parse(time.RFC3339Nano, namespace.Annotations[restoring.FromAnnotation])
	return backup.Local(), err == nil
}

func (n *namespaceRestore) findNamespace(s *state) error {
	saved, err := savedNamespace(n.ctx, s, n.Namespace)
	if err != nil {
		return err
	}
	if began, is := unfinishedSince(saved); is {
		n.Cluster.Notify.Warnf("this backup may lack objects of namespace %s, whose restore from the backup of %s was unfinished",
			n.Namespace, began.Format(time.DateTime))
	}

	n.saved = saved
	live, err := n.Cluster.API.CoreV1().Namespaces().Get(n.ctx, n.AsNamespace, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		n.isNew = true
		return n.newNamespace(saved)
	case err != nil:
		return err
	case live.DeletionTimestamp != nil:
		return fmt.Errorf("namespace %s is being deleted: repeat the command when it is gone", n.AsNamespace)
	case n.isCopy() && live.Annotations[copymark.Key] != n.Namespace:
		return fmt.Errorf("namespace %s exists, and is no copy of %s: pass another name to --as", n.AsNamespace, n.Namespace)
	}
	n.namespace = live
	n.exists = true
	n.isNew = restoring.IsUnfinished(live)

	began, isUnfinished := unfinishedSince(live)
	n.isMarked = isUnfinished
	text := "namespace " + n.AsNamespace + " has an unfinished restore from the backup of " + began.Format(time.DateTime)
	switch {
	case isUnfinished && n.IsLatest && (n.isNew || !n.Overwrite) && n.result.Backup.After(began):
		return AbsentError(text)
	case n.isNew && !began.Equal(n.result.Backup):
		return errors.New(text + ": repeat the command with that one, or delete the namespace")
	case n.isNew: // whatever it has is from this backup, and has not run
		n.Overwrite = false
	}
	return nil
}

func (n *namespaceRestore) newNamespace(saved *v1.Namespace) error {
	n.namespace = saved.DeepCopy()
	if n.isCopy() {
		n.namespace.Name = n.AsNamespace
		n.namespace.UID = uuid.NewUUID()
		n.namespace.CreationTimestamp = metav1.Now()
		metav1.SetMetaDataLabel(&n.namespace.ObjectMeta, v1.LabelMetadataName, n.AsNamespace)
		metav1.SetMetaDataAnnotation(&n.namespace.ObjectMeta, copymark.Key, n.Namespace)
	}

	own := &step{item: item{Object: n.namespace}}
	outside, err := n.outsideOwners([]*item{&own.item})
	(&plan{present: present{outside: outside}}).relink(own)
	n.result.Changes = append(n.result.Changes, own.report()...)
	return err
}

func (n *namespaceRestore) readNodes(s *state) error {
	list, err := connect.ListAll(n.ctx, n.Cluster.API.CoreV1().Nodes().List)
	if err != nil {
		return err
	}
	n.nodeList = list.Items
	n.nodes = map[string]*v1.Node{}
	for i := range list.Items {
		n.nodes[list.Items[i].Name] = &list.Items[i]
	}

	saved, err := typedBelow[v1.Node](n.ctx, s, "minions")
	n.savedTaints = map[string][]v1.Taint{}
	for _, node := range saved {
		n.savedTaints[node.Name] = node.Spec.Taints
	}
	return err
}

// ofAPIServer has the objects that tell all namespaces where the API server is, and whom it trusts.
var ofAPIServer = []string{
	"default/Service kubernetes", "default/Endpoints kubernetes", "default/EndpointSlice.discovery.k8s.io kubernetes",
	"kube-system/ConfigMap extension-apiserver-authentication",
}

// eventTTL returns how much longer the backup's Events could have lasted.
func (n *namespaceRestore) eventTTL() time.Duration {
	return min(time.Hour, time.Until(n.result.Backup.Add(time.Hour))).Truncate(time.Second)
}

func (n *namespaceRestore) readObjects(s *state) error {
	objects, err := s.objectsIn(n.ctx, n.Namespace)
	if err != nil {
		return err
	}
	for _, saved := range objects {
		it := &item{Object: clone(saved), saved: saved}
		switch o := it.Object.(type) {
		case *v1.Event:
			if !n.isNew || n.eventTTL() <= 0 { // it has expired
				continue
			}
		case *v1.PersistentVolumeClaim:
			if o.DeletionTimestamp != nil { // its pods still used it, and could not start again
				o.DeletionTimestamp = nil
				o.DeletionGracePeriodSeconds = nil
				it.note(staysInUse)
			}
		}
		if stored.BelongsToHosts(saved) || slices.Contains(ofAPIServer, n.Namespace+"/"+stored.Title(saved)) {
			it.omit(isLeftToCluster)
		}
		n.items = append(n.items, it)
	}
	if !n.isCopy() {
		return nil
	}

	if err := makeCopy(n.items, n.namespace); err != nil {
		return err
	}
	n.isolation = isolation{namespace: n.namespace, original: n.Namespace, doubt: enforcementDoubt(n.nodeList)}
	n.items = n.isolation.apply(n.items)
	return nil
}

// omitUnserved fails if the cluster cannot have some objects, unless the user accepts a part of the namespace.
func (n *namespaceRestore) omitUnserved() error {
	found, err := n.readStorage()
	if err != nil {
		return err
	}
	for _, it := range n.items {
		if reason := found.Unserved[stored.KindOf(it.Object).String()]; reason != "" && !it.isOmitted {
			it.omit("")
			n.result.Failed = append(n.result.Failed, stored.Title(it.Object)+": "+reason)
		}
	}
	if len(n.result.Failed) == 0 || n.AllowPartial {
		return nil
	}
	lines := []string{"nothing is restored, because these objects cannot be; fix that, or add --allow-partial:"}
	for _, text := range n.result.Failed {
		lines = append(lines, printable.Line(text))
	}
	return errors.New(strings.Join(lines, "\n  "))
}

// imagesOf returns the images of the saved pods and workloads. A ReplicaSet may be mere history.
func imagesOf(items []*item) map[string]bool {
	images := map[string]bool{}
	for _, it := range items {
		_, isReplicaSet := it.Object.(*appsv1.ReplicaSet)
		if spec := stored.PodSpec(it.Object); spec != nil && (!isReplicaSet || metav1.GetControllerOf(it) == nil) {
			for _, container := range slices.Concat(spec.InitContainers, spec.Containers) {
				images[container.Image] = true
			}
		}
	}
	return images
}
