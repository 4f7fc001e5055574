package usage

import (
	"context"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// NoteBackup records a backup that is complete in its storage in the volumes of which it has a consistent copy. It does
// nothing on an agent.
func NoteBackup(ctx context.Context, c *connect.Cluster, began time.Time, records []archive.Record) error {
	if c.API == nil {
		return nil
	}
	api, err := corev1client.NewForConfig(c.BulkConfig())
	if err != nil {
		return err
	}

	at := began.UTC().Format(time.RFC3339)
	patch := fmt.Appendf(nil, `{"metadata": {"annotations": {%q: %q}}}`, volumeusage.LastBackupAnnotation, at)
	for _, claim := range records {
		if claim.State != archive.Consistent {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, connect.Timeout) // a backup needs no quorum
		_, err := api.PersistentVolumes().Patch(ctx, claim.Volume, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: "proa-backup"})
		cancel()
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("annotate volume %s: %w", claim.Volume, err)
		}
	}
	return nil
}

// lastBackup returns the time that NoteBackup has recorded, or zero.
func lastBackup(volume *v1.PersistentVolume) time.Time {
	at, _ := time.Parse(time.RFC3339, volume.Annotations[volumeusage.LastBackupAnnotation])
	return at
}
