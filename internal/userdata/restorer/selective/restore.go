package selective

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/mover"
	"github.com/proa-project/proa/internal/userdata/repository"
)

// Config specifies a restore into a running cluster.
type Config struct {
	Cluster mover.Cluster
	Objects dynamic.Interface
	Ranges  cidrs.Ranges // the cluster's, which a copy of a namespace needs

	// Namespace and Claim name what to restore. Without Claim, that is the whole namespace.
	Namespace, Claim string
	// AsNamespace and AsClaim are the names to give it, if those differ.
	AsNamespace, AsClaim string
	ToNode               string
	// Overwrite replaces what exists. SetAside then receives each object before that, and nodes set aside the data.
	Overwrite bool
	SetAside  func(*unstructured.Unstructured) error
	// AllowPartial lets Overwrite replace the data of some claims, although the backup lacks that of others.
	AllowPartial bool
	// IsLatest means that the user has not chosen the backup. An unfinished restore then continues with its own.
	IsLatest bool
}

// Result describes a restore.
type Result struct {
	Backup time.Time
	// These count the objects, apart from the claims whose data proa keeps.
	Created, Replaced, Kept int
	Claims                  []RestoredClaim
	// Lacking describes the claims that wait for data which the backup lacks, and Failed the objects that were rejected.
	Lacking, Failed []string
}

// RestoredClaim is a claim that has got the backup's data.
type RestoredClaim struct {
	Claim, Node string
	Size        int64
}

// The annotations of a namespace that a restore has created.
const (
	copyOf = "proa.dev/copy-of" // the name of the original
	// restoringFrom has the time of the backup, until all objects are restored. Later backups have only some of them.
	restoringFrom = "proa.dev/restoring-from"
)

type restore struct {
	Config
	ctx    context.Context
	writer *writer
	result Result

	namespace *unstructured.Unstructured // to create, or nil
	items     []item
	outcomes  map[*unstructured.Unstructured]outcome

	data    *mover.Restore
	pending map[archive.VolumeID]*pendingClaim
	foreign []userdata.Volume // the volumes that no backup has, and that their claims get again
}

// Restore restores a namespace or a claim. The result is valid even after an error.
func Restore(ctx context.Context, source repository.Backup, c Config) (_ Result, err error) {
	c.AsNamespace = cmp.Or(c.AsNamespace, c.Namespace)
	c.AsClaim = cmp.Or(c.AsClaim, c.Claim)
	r := &restore{Config: c, ctx: ctx, outcomes: map[*unstructured.Unstructured]outcome{}, pending: map[archive.VolumeID]*pendingClaim{}}
	r.writer = newWriter(c, c.AsNamespace)
	defer func() {
		if r.data != nil {
			r.data.Close()
		}
	}()

	for _, step := range []func() error{
		func() error { return r.read(source) },
		r.createNamespace,
		func() error { return r.write(accounts, configuration) },
		r.restoreClaims,
		func() error { return r.write(workloads, operated) },
		r.relink,
		r.markFinished,
	} {
		if err := step(); err != nil {
			return r.result, err
		}
	}
	return r.result, nil
}

// read stages the data. It changes nothing in the cluster.
func (r *restore) read(source repository.Backup) error {
	reader := partReader{State: r.prepare, Receiver: r.receiverOf}
	info, summaries, err := reader.read(r.ctx, source)
	if err != nil {
		return err
	}
	return r.checkData(info, summaries)
}

func (r *restore) prepare(info archive.Info, files stateFiles) (err error) {
	r.result.Backup = info.Created
	options := mover.RestoreOptions{ToNode: r.ToNode, Overwrite: r.Overwrite, Backup: info.Created.UTC().Format(time.RFC3339Nano)}
	if r.data, err = r.Cluster.BeginRestore(r.ctx, options); err != nil {
		return err
	}
	if info.VolumesOnly {
		return r.prepareFromVolumes(info)
	}

	s, err := openState(files)
	if err != nil {
		return err
	}
	objects, err := r.selectObjects(s)
	if err != nil {
		return err
	}
	volumes, err := s.volumes(r.ctx)
	if err != nil {
		return err
	}
	return r.prepareObjects(objects, volumes, info)
}

func (r *restore) prepareObjects(objects []*unstructured.Unstructured, volumes map[string]userdata.Volume, info archive.Info) (err error) {
	if err := r.checkNamespace(); err != nil {
		return err
	}
	p := makePlan(objects, r.AsNamespace)
	for _, text := range p.withheld {
		r.Cluster.Notify.Infof("The copy leaves out %s", text)
	}
	if r.Claim != "" && len(p.items) == 0 {
		return fmt.Errorf("claim %s/%s is an ephemeral volume of a pod", r.Namespace, r.Claim)
	}
	if r.Claim == "" && r.AsNamespace != r.Namespace {
		if p.items, err = r.isolate(p.items); err != nil {
			return err
		}
	}

	for _, it := range p.items {
		if isLeft, err := r.writer.isLeftToController(r.ctx, it.saved); err != nil {
			return err
		} else if isLeft {
			continue
		}
		r.items = append(r.items, it)
		if it.phase == claims {
			it.object.SetName(cmp.Or(r.AsClaim, it.object.GetName()))
			if err := r.prepareClaim(it, volumes, info); err != nil {
				return fmt.Errorf("claim %s/%s: %w", r.AsNamespace, it.object.GetName(), err)
			}
		}
	}
	return r.checkRestarts(imagesOf(objects))
}

// AbsentError means that the backup lacks what is to be restored, which an earlier one may have. Nothing has changed.
type AbsentError string

func (e AbsentError) Error() string { return string(e) }

func (r *restore) selectObjects(s *state) ([]*unstructured.Unstructured, error) {
	if r.Claim != "" {
		claim, err := s.get(r.ctx, claimsDir+"/"+r.Namespace+"/"+r.Claim)
		if err == nil && (claim == nil || kindOf(claim) != claimKind) {
			err = AbsentError("the backup has no claim " + r.Namespace + "/" + r.Claim)
		}
		return []*unstructured.Unstructured{claim}, err
	}

	saved, err := s.get(r.ctx, namespacesDir+"/"+r.Namespace)
	switch {
	case err != nil:
		return nil, err
	case saved == nil:
		return nil, AbsentError("the backup has no namespace " + r.Namespace)
	case saved.GetDeletionTimestamp() != nil:
		return nil, AbsentError("namespace " + r.Namespace + " was being deleted during the backup")
	}
	if began, err := time.Parse(time.RFC3339Nano, saved.GetAnnotations()[restoringFrom]); err == nil {
		r.Cluster.Notify.Warnf("this backup may lack objects of namespace %s, whose restore from the backup of %s was unfinished",
			r.Namespace, began.Local().Format(time.DateTime))
	}
	r.namespace = saved
	return s.objectsIn(r.ctx, r.Namespace)
}

// checkNamespace returns an error unless the objects can go to their namespace.
func (r *restore) checkNamespace() error {
	live, err := r.Cluster.API.CoreV1().Namespaces().Get(r.ctx, r.AsNamespace, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err) && r.namespace == nil:
		return fmt.Errorf("there is no namespace %s: create it, or restore all of it with --namespace", r.AsNamespace)
	case err != nil:
		return apierr.IgnoreNotFound(err)
	case live.DeletionTimestamp != nil:
		return fmt.Errorf("namespace %s is being deleted: repeat the command when it is gone", r.AsNamespace)
	case r.namespace != nil && r.AsNamespace != r.Namespace && live.Annotations[copyOf] != r.Namespace:
		return fmt.Errorf("namespace %s exists, and is no copy of %s: pass another name to --as", r.AsNamespace, r.Namespace)
	}

	began, err := time.Parse(time.RFC3339Nano, live.Annotations[restoringFrom])
	if isUnfinished := err == nil && r.Claim == ""; isUnfinished && r.IsLatest && !r.Overwrite && r.result.Backup.After(began) {
		return AbsentError("namespace " + r.AsNamespace + " has an unfinished restore from the backup of " + began.Local().Format(time.DateTime))
	}
	r.namespace = nil
	return nil
}

func (r *restore) markFinished() error {
	if r.Claim != "" || len(r.result.Failed) > 0 {
		return nil
	}
	patch := fmt.Appendf(nil, `{"metadata": {"annotations": {%q: null}}}`, restoringFrom)
	_, err := r.Cluster.API.CoreV1().Namespaces().Patch(r.ctx, r.AsNamespace, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

func (r *restore) createNamespace() error {
	if r.namespace == nil {
		return nil
	}
	namespace := &v1.Namespace{
		ObjectMeta: metav1.ObjectMeta{Name: r.AsNamespace, Labels: r.namespace.GetLabels(), Annotations: r.namespace.GetAnnotations()},
	}
	metav1.SetMetaDataAnnotation(&namespace.ObjectMeta, restoringFrom, r.result.Backup.UTC().Format(time.RFC3339Nano))
	if r.AsNamespace != r.Namespace {
		metav1.SetMetaDataAnnotation(&namespace.ObjectMeta, copyOf, r.Namespace)
	}
	_, err := r.Cluster.API.CoreV1().Namespaces().Create(r.ctx, namespace, metav1.CreateOptions{FieldManager: mover.FieldManager})
	return err
}

// write writes the items of some phases that have no outcome yet. It continues after a rejection, unless pods would then
// start without their data or their isolation.
func (r *restore) write(first, last phase) error {
	for _, it := range r.items {
		if it.phase < first || it.phase > last || r.outcomes[it.object] != 0 {
			continue
		}
		result, err := r.writer.write(r.ctx, it.object)
		if err != nil {
			err = fmt.Errorf("%s: %w", titleOf(it.object), err)
			if r.ctx.Err() != nil || it.phase == claims || kindOf(it.object) == policyKind {
				return err
			}
			r.result.Failed = append(r.result.Failed, err.Error())
			continue
		}

		r.outcomes[it.object] = result
		*map[outcome]*int{created: &r.result.Created, replaced: &r.result.Replaced, kept: &r.result.Kept}[result]++
	}
	return nil
}

// relink leaves the objects of a rejected owner to the run that restores it.
func (r *restore) relink() (err error) {
	rejected := map[types.UID]bool{}
	for _, it := range r.items {
		rejected[it.saved.GetUID()] = r.outcomes[it.object] == 0
	}
	for _, it := range r.items {
		waits := slices.ContainsFunc(it.saved.GetOwnerReferences(), func(owner metav1.OwnerReference) bool { return rejected[owner.UID] })
		if result := r.outcomes[it.object]; result != 0 && !waits && r.ctx.Err() == nil {
			if failure := apierr.IgnoreNotFound(r.writer.relink(r.ctx, it, result == created)); failure != nil {
				err = errors.Join(err, fmt.Errorf("restore the owners of %s: %w", titleOf(it.object), failure))
			}
		}
	}
	return cmp.Or(r.ctx.Err(), err)
}
