package cri

import (
	"context"
	"net/netip"

	"github.com/containerd/containerd/v2/core/mount"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// Network connects sandboxes to the pod network. All methods are idempotent and safe for concurrent use. After a crash
// a call may be repeated with the same sandbox ID.
type Network interface {
	// Attach connects the namespace to the pod network, sets up the host ports and returns the pod's addresses, the
	// primary one first. For an attached sandbox it returns the same addresses again. After an error, call Detach to
	// remove the partial setup.
	Attach(ctx context.Context, req AttachRequest) ([]netip.Addr, error)
	// Detach releases addresses and host ports. It succeeds even if the sandbox is not attached or its namespace is
	// gone.
	Detach(ctx context.Context, sandboxID string) error
	// Status returns nil if pods can be attached. The error is the message of the node's NetworkReady condition.
	Status(ctx context.Context) error
}

// PodCIDRSetter is implemented by networks that take their address range from UpdateRuntimeConfig, that is from the
// Node's podCIDR.
type PodCIDRSetter interface {
	SetPodCIDR(ctx context.Context, cidr string) error
}

// AttachRequest describes a sandbox to the network. Pods in the host's network namespace are not attached.
type AttachRequest struct {
	SandboxID    string
	NetNS        string // path of the namespace, valid until after Detach
	Namespace    string
	Name         string
	UID          string
	Hostname     string
	PortMappings []*runtimeapi.PortMapping // only mappings with a HostPort
	Labels       map[string]string
	Annotations  map[string]string
	DNS          *runtimeapi.DNSConfig // may be nil
	Cgroup       string                // the pod's cgroup; may be empty
}

// Images resolves images and makes the root file systems of containers. All methods are safe for concurrent use.
type Images interface {
	// Resolve finds a local image by ID, digest reference or name. If there is no match, the error satisfies
	// errdefs.IsNotFound.
	Resolve(ctx context.Context, ref string) (Image, error)
	// Prepare creates a writable snapshot named key on top of the image (by Image.ID) and returns its mounts. If the
	// key exists, it returns the existing snapshot's mounts. The mappings in opts shift the files' owners for a pod in
	// a user namespace.
	Prepare(ctx context.Context, key, imageID string, opts SnapshotOptions) ([]mount.Mount, error)
	// View is like Prepare for a read-only snapshot, for image volumes.
	View(ctx context.Context, key, imageID string, opts SnapshotOptions) ([]mount.Mount, error)
	// MakeVolume creates a directory unless it exists, and returns its path. It is on the host's file system, not on an
	// overlay, and is removed together with the writable snapshot named key.
	MakeVolume(key, name string) (string, error)
	// Remove deletes the snapshot if it exists. The caller must unmount it first.
	Remove(ctx context.Context, key string) error
	// Usage returns the disk usage of the snapshot's own layer.
	Usage(ctx context.Context, key string) (Usage, error)
	// Keys lists all snapshots created by Prepare and View. It is used to find snapshots leaked by a crash.
	Keys(ctx context.Context) ([]string, error)
}

// Image describes an image to the runtime.
type Image struct {
	ID     string        // as in CRI Image.id, PullImageResponse.image_ref
	Ref    string        // repository digest, such as docker.io/library/busybox@sha256:…, or the ID if the image has none
	Tags   []string      // sorted, such as docker.io/library/busybox:1.37
	Size   int64         // bytes
	Config ocispec.Image // entrypoint, user, environment, volumes …
}

// SnapshotOptions are options of Prepare and View.
type SnapshotOptions struct {
	UIDMappings, GIDMappings []*runtimeapi.IDMapping
}

// Usage is the disk usage of a snapshot's own layer.
type Usage struct {
	Bytes, Inodes int64
}
