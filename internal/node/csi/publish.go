package csi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	pb "github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	k8slabels "k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/pace"
)

// callTime is the total timeout for the driver calls of one volume operation. The driver may still finish the operation after
// the timeout; a retry then completes it, or Unmount undoes it.
const callTime = 2 * time.Minute

// appearTime is how long to wait for a mount to appear after NodePublishVolume returns. Some drivers mount
// asynchronously, and a container that started too early would not see the volume.
const appearTime = time.Second

// Mounted is the result of Mount.
type Mounted struct {
	Path string // mounted directory or block device
	// Fresh is true if this call has published the volume, and false if it was published already.
	Fresh bool
	// ApplyFSGroup is true if the caller must change the group of the files to the pod's fsGroup, because the driver doesn't.
	ApplyFSGroup bool
	// Relabel is true if the runtime must give the files the pod's SELinux label.
	Relabel bool
	// Republish is true if the driver requires that Mount is called again periodically (requiresRepublish).
	Republish bool
	// Expands is true if the driver supports node expansion.
	Expands bool
}

// Mount stages the volume on this node, if that is needed, and publishes it in dir, the volume's directory under the
// pod directory. A volume that is published already stays as it is, unless republish is set.
func (m *Manager) Mount(ctx context.Context, v *Volume, dir string, republish bool) (Mounted, error) {
	attempt, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	out, err := m.mount(attempt, v, dir, republish)
	if err != nil && !republish && attempt.Err() != nil && ctx.Err() == nil {
		m.rejectIfFull(ctx, v)
	}
	if err == nil && !republish {
		out.Relabel, err = m.needsRelabel(v, dir)
	}
	return out, err
}

func (m *Manager) mount(ctx context.Context, v *Volume, dir string, republish bool) (Mounted, error) {
	d, err := m.drivers.get(v.driver())
	if err != nil {
		return Mounted{}, err
	}
	object, err := m.driverObject(ctx, v.driver())
	if err != nil {
		return Mounted{}, err
	}
	if err := v.checkLifecycleMode(object); err != nil {
		return Mounted{}, err
	}
	release, err := m.locks.Lock(ctx, volumeID{v.driver(), v.handle()})
	if err != nil {
		return Mounted{}, err
	}
	defer release()
	out := Mounted{
		Path:         v.path(dir),
		ApplyFSGroup: v.needsFSGroup(object) && !d.capabilities[pb.NodeServiceCapability_RPC_VOLUME_MOUNT_GROUP],
		Republish:    object != nil && object.Spec.RequiresRepublish != nil && *object.Spec.RequiresRepublish,
	}
	out.Expands = v.Persistent != nil && !v.ReadOnly && d.capabilities[pb.NodeServiceCapability_RPC_EXPAND_VOLUME]
	there, err := published(out.Path, v.block())
	if err != nil || there && !republish {
		return out, err
	}
	labels, err := m.chooseLabelling(v, object, dir)
	if err != nil {
		return out, err
	}
	if err := m.saveRecord(ctx, v, dir, labels, requiresAttachment(object)); err != nil {
		return out, err
	}
	request := &pb.NodePublishVolumeRequest{
		VolumeId: v.handle(), TargetPath: m.pathFor(d, out.Path), Readonly: v.ReadOnly,
		VolumeCapability: v.capability(d.capabilities, labels.Context), VolumeContext: v.attributes(),
	}
	if v.Persistent != nil {
		staged := ""
		if request.PublishContext, staged, err = m.stage(ctx, d, object, v, labels.Context); err != nil {
			return out, err
		}
		request.StagingTargetPath = m.pathFor(d, staged)
	}
	if err := m.addSecrets(ctx, v, object, request); err != nil {
		return out, err
	}
	if _, err = d.node.NodePublishVolume(ctx, request); err != nil {
		return out, err
	}
	out.Fresh = !republish
	return out, awaitPublished(ctx, out.Path, v.block())
}

// awaitPublished waits briefly (appearTime) for the volume to be mounted at path. A timeout is not an error, because
// some drivers only write files to the directory and never mount anything.
func awaitPublished(ctx context.Context, path string, block bool) error {
	for deadline := time.Now().Add(appearTime); ; {
		there, err := published(path, block)
		if err != nil || there || time.Now().After(deadline) {
			return err
		}
		if !pace.Sleep(ctx, 5*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// saveRecord writes the volume's metadata file (vol_data.json). It must be called before any driver call for the volume.
func (m *Manager) saveRecord(ctx context.Context, v *Volume, dir string, labels labelling, attached bool) error {
	r := record{Volume: v.Name, Handle: v.handle(), Driver: v.driver(), Node: m.cfg.Node, Mode: string(v.mode()), Block: v.block(), labelling: labels}
	if v.Persistent != nil && attached {
		r.Attachment = attachmentName(r.Handle, r.Driver, r.Node)
	}

	// An earlier attempt may have listed the volume as in use before a new CSIDriver object waived the attachment.
	before, unreadable := readRecord(dir)
	wasListed := unreadable != nil || before != nil && before.Attachment != ""
	if err := writeRecord(dir, r); err != nil {
		return err
	}
	if r.Attachment == "" && !wasListed {
		return nil
	}
	return m.reportInUse(ctx)
}

// addSecrets adds the publish secret to the request, plus the pod information and service account tokens if the CSIDriver
// object requests them.
func (m *Manager) addSecrets(ctx context.Context, v *Volume, object *storagev1.CSIDriver, request *pb.NodePublishVolumeRequest) (err error) {
	if request.Secrets, err = m.secret(ctx, "NodePublishSecretRef", v.publishSecret()); err != nil || object == nil {
		return err
	}
	if object.Spec.PodInfoOnMount != nil && *object.Spec.PodInfoOnMount {
		request.VolumeContext = k8slabels.Merge(request.VolumeContext, v.podInfo())
	}
	if len(object.Spec.TokenRequests) == 0 {
		return nil
	}
	tokens, err := m.tokens(ctx, v.Pod, object.Spec.TokenRequests)
	if err != nil {
		return fmt.Errorf("service account tokens: %w", err)
	}
	if object.Spec.ServiceAccountTokenInSecrets != nil && *object.Spec.ServiceAccountTokenInSecrets {
		request.Secrets = k8slabels.Merge(request.Secrets, tokens)
	} else {
		request.VolumeContext = k8slabels.Merge(request.VolumeContext, tokens)
	}
	return nil
}

func (m *Manager) tokens(ctx context.Context, pod *v1.Pod, wanted []storagev1.TokenRequest) (map[string]string, error) {
	issued := map[string]authenticationv1.TokenRequestStatus{}
	for _, want := range wanted {
		request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
			ExpirationSeconds: want.ExpirationSeconds,
			BoundObjectRef:    &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID},
		}}
		if want.Audience != "" {
			request.Spec.Audiences = []string{want.Audience}
		}
		resp, err := m.cfg.Client.CoreV1().ServiceAccounts(pod.Namespace).CreateToken(ctx, pod.Spec.ServiceAccountName, request, metav1.CreateOptions{})
		if err != nil {
			return nil, err
		}
		issued[want.Audience] = resp.Status
	}
	text, err := json.Marshal(issued)
	return map[string]string{"csi.storage.k8s.io/serviceAccount.tokens": string(text)}, err
}

func (m *Manager) secret(ctx context.Context, field string, ref *v1.SecretReference) (map[string]string, error) {
	if ref == nil {
		return nil, nil
	}
	secret, err := m.cfg.Client.CoreV1().Secrets(ref.Namespace).Get(ctx, ref.Name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("fetching %s %s/%s failed: %w", field, ref.Namespace, ref.Name, err)
	}
	out := make(map[string]string, len(secret.Data))
	for key, value := range secret.Data {
		out[key] = string(value)
	}
	return out, nil
}

func groupOf(pod *v1.Pod) *int64 {
	if pod.Spec.SecurityContext == nil {
		return nil
	}
	return pod.Spec.SecurityContext.FSGroup
}

// published reports whether a driver has published a volume at the path: there is a mount
// or, for a block volume, a device.
func published(path string, block bool) (bool, error) {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW|unix.AT_NO_AUTOMOUNT, unix.STATX_BASIC_STATS, &stat)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("statx %s: %w", path, err)
	}
	return stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 || block && stat.Mode&unix.S_IFMT == unix.S_IFBLK, nil
}

// Unmount undoes Mount for dir, even after an agent restart. It does nothing if dir has no vol_data.json.
func (m *Manager) Unmount(ctx context.Context, dir string) error {
	r, err := readRecord(dir)
	if err != nil || r == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	d, err := m.drivers.get(r.Driver)
	if err != nil {
		return err
	}
	release, err := m.locks.Lock(ctx, r.volumeID())
	if err != nil {
		return err
	}
	defer release()
	for _, name := range []string{mountDir, deviceFile} {
		if err := m.unpublish(ctx, d, r, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	if r.Mode == string(storagev1.VolumeLifecycleEphemeral) {
		return removeRecord(dir)
	}
	// Unstage the volume if this pod is its last user. Remove the pod's vol_data.json only afterwards, so that a failure
	// leaves the volume marked as in use and Unmount can be retried.
	users, err := m.users(r.volumeID())
	if err != nil {
		return err
	}
	if len(users) == 1 && users[dir] != nil {
		if err := m.unstage(ctx, d, r.volumeID()); err != nil {
			return err
		}
	}
	if err := removeRecord(dir); err != nil || r.Attachment == "" {
		return err
	}
	return m.reportInUse(ctx)
}

// unpublish calls NodeUnpublishVolume and removes the target path. It calls the driver even if the path is
// missing, because an earlier attempt may have failed halfway. The path of the other volume mode is skipped
// unless it exists; records of older releases do not mark block volumes.
func (m *Manager) unpublish(ctx context.Context, d *driver, r *record, path string) error {
	_, missing := os.Lstat(path)
	if block := filepath.Base(path) == deviceFile; block != r.Block && errors.Is(missing, fs.ErrNotExist) {
		return nil
	}
	if _, err := d.node.NodeUnpublishVolume(ctx, &pb.NodeUnpublishVolumeRequest{VolumeId: r.Handle, TargetPath: m.pathFor(d, path)}); err != nil {
		return err
	}
	// The driver should have removed the target path, but some drivers do not.
	return fspath.RemoveIfExists(path)
}
