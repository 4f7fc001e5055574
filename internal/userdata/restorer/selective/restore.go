package selective

import (
	"cmp"
	"context"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/mover"
	"github.com/proa-project/proa/internal/userdata/repository"
)

// Config specifies a restore into a running cluster.
type Config struct {
	Cluster mover.Cluster
	Objects dynamic.Interface
	Storage restoring.Storage
	// Pause is restoring.Request.Pause.
	Pause time.Duration

	// Namespace and Claim name what to restore. Without Claim, that is the whole namespace.
	Namespace, Claim string
	// AsNamespace and AsClaim are the names to give it, if those differ.
	AsNamespace, AsClaim string
	ToNode               string
	// Overwrite replaces what exists. SetAside then receives each object before that, and nodes set aside the data.
	Overwrite bool
	SetAside  func(*unstructured.Unstructured) error
	// AllowPartial accepts a namespace without the objects that the cluster does not serve. It also lets Overwrite replace
	// the data of some claims, although the backup lacks that of others.
	AllowPartial bool
	// IsLatest means that the user has not chosen the backup. An unfinished restore then continues with its own.
	IsLatest bool
}

// Result describes a restore.
type Result struct {
	Backup                  time.Time
	Created, Replaced, Kept int // objects
	Claims                  []RestoredClaim
	// Lacking describes the claims that wait for data which the backup lacks, and Failed the objects that are not restored.
	Lacking, Failed []string
	// Changes has each way in which an object differs from the backup's.
	Changes []restoring.Change
}

// RestoredClaim is a claim that has got the backup's data.
type RestoredClaim struct {
	Claim, Node string
	Size        int64
}

type restore struct {
	Config
	ctx    context.Context
	result Result
	backup string // its time

	data    *mover.Restore
	pending map[archive.VolumeID]*pendingClaim
	whole   *namespaceRestore // nil for one claim
}

// Restore restores a namespace or a claim. The result is valid even after an error.
func Restore(ctx context.Context, source repository.Backup, c Config) (_ Result, err error) {
	c.AsNamespace = cmp.Or(c.AsNamespace, c.Namespace)
	c.AsClaim = cmp.Or(c.AsClaim, c.Claim)
	r := &restore{Config: c, ctx: ctx, pending: map[archive.VolumeID]*pendingClaim{}}
	defer func() {
		if r.data != nil {
			r.data.Close()
		}
	}()

	read := func() error { return r.read(source) }
	steps := []func() error{read, r.restoreClaims}
	if c.Claim == "" {
		n := &namespaceRestore{restore: r, incoming: map[*item]*pendingClaim{}, outcomes: map[objectName]*step{}}
		r.whole = n
		steps = []func() error{read, n.relabel, n.begin, n.configure, r.restoreClaims, n.finish, n.summarize}
	}
	for _, step := range steps {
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
	r.backup = info.Created.UTC().Format(time.RFC3339Nano)
	options := mover.RestoreOptions{ToNode: r.ToNode, Overwrite: r.Overwrite, Backup: r.backup}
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
	if r.whole != nil {
		return r.whole.prepare(s, info)
	}

	object, err := s.get(r.ctx, claimsDir+"/"+r.Namespace+"/"+r.Claim)
	claim, exists := object.(*v1.PersistentVolumeClaim)
	if err != nil || !exists {
		return cmp.Or[error](err, AbsentError("the backup has no claim "+r.Namespace+"/"+r.Claim))
	}
	volumes, err := s.volumes(r.ctx)
	if err != nil {
		return err
	}
	return r.prepareOneClaim(claim, volumes, info)
}

// AbsentError means that the backup lacks what is to be restored, which an earlier one may have. Nothing has changed.
type AbsentError string

func (e AbsentError) Error() string { return string(e) }

// prepareOneClaim is for a restore without the rest of the namespace.
func (r *restore) prepareOneClaim(saved *v1.PersistentVolumeClaim, volumes map[string]userdata.Volume, info archive.Info) error {
	live, err := r.Cluster.API.CoreV1().Namespaces().Get(r.ctx, r.AsNamespace, metav1.GetOptions{})
	switch owner := metav1.GetControllerOf(saved); {
	case apierrors.IsNotFound(err):
		return fmt.Errorf("there is no namespace %s: create it, or restore all of it with --namespace", r.AsNamespace)
	case err != nil:
		return err
	case live.DeletionTimestamp != nil:
		return fmt.Errorf("namespace %s is being deleted: repeat the command when it is gone", r.AsNamespace)
	case owner != nil && owner.APIVersion == "v1" && owner.Kind == "Pod":
		return fmt.Errorf("claim %s/%s is an ephemeral volume of a pod", r.Namespace, r.Claim)
	}

	if err := r.prepareClaim(saved, r.AsClaim, volumes, info); err != nil {
		return fmt.Errorf("claim %s/%s: %w", r.AsNamespace, r.AsClaim, err)
	}
	return nil
}
