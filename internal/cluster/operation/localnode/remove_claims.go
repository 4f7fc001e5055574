package localnode

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/cluster/state/userdata"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/missingdata"
)

// holdClaims holds the claims of the local and hostPath volumes that only the node has (see package missingdata). A new
// host with its name could not tell an empty directory from lost data, as it can for the built-in class.
func (c Config) holdClaims(ctx context.Context, node string) error {
	volumes, err := userdata.Fetch(ctx, c.API, metav1.ListOptions{})
	if err != nil {
		return err
	}

	for _, volume := range volumes {
		ref := volume.Object.Spec.ClaimRef
		if volume.Place != userdata.AtLocalPath || ref == nil || !slices.Equal(volume.Nodes, []string{node}) {
			continue
		}
		claims := c.API.CoreV1().PersistentVolumeClaims(ref.Namespace)
		err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
			claim, err := claims.Get(ctx, ref.Name, metav1.GetOptions{})
			if err != nil || claim.Spec.VolumeName != volume.Name || !storagehelpers.IsVolumeBoundToClaim(volume.Object, claim) {
				return err
			}
			missingdata.Hold(claim, "its data was on node "+node+", which was removed")
			_, err = claims.Update(ctx, claim, metav1.UpdateOptions{})
			return err
		})
		if apierr.IgnoreStale(err) != nil {
			return fmt.Errorf("hold claim %s: %w", volume.Claim, err)
		}
	}
	return nil
}
