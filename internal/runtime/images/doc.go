// Package images stores a node's container images and prepares the root file systems of containers.
//
// Pull downloads an image from a registry, Import reads an archive, Remove deletes an image. Prepare and View return
// the mounts of a container's root file system. Errors explain what is wrong and what the user can do (see Error).
//
// On disk, below Config.Root:
//
//	content/          manifests and configs by digest; layers of imported images
//	meta.db           names → images → blobs and layers; leases of unfinished pulls
//	snapshots/        for each layer its files, or a link to them in the host's cache (see package layercache)
//	containers/<key>/ writable layer of a container (fs, work) and the ID of its image
//	damaged/          layers of a store whose metadata was lost, while containers run on them
//	archives.json     archives that ImportDir has imported
//	followed.json     tags that Follow has taken from another store
//	ballast           disk space that is freed so that a full disk can be cleaned up
//
// The content store, the metadata with its garbage collection, the snapshotter and the registry client are containerd's
// packages. Two things differ from containerd to keep container starts fast: the writable layer is a plain directory (0.1
// ms; a snapshot takes at least two disk flushes), and an image that is removed while containers use it is retained under
// an internal name until the last such container is removed.
//
//	          Pull, Import                    Remove
//	(nothing) ────────────▶ named ──────────────────────▶ (garbage collected)
//	              under a     │  Remove while in use         ▲
//	              lease       └─────────▶ retained ──────────┘
//	                                          last container removed
//
// An image becomes visible when one transaction writes its names. Until then a lease protects its content. Leases do not
// outlive the process, so content left by a killed process is garbage collected after the next Open.
//
// A layer is downloaded into an unnamed file, in ranges if it is large, and extracted from there as it arrives. Layers are
// extracted concurrently, and committed from the bottom up once both their digests are verified and their files are
// flushed. A layer that another store has put into the host's cache is not extracted again, but this store must prove that
// it may access the layer (see proof.go). Compressed layers are kept only to restore imported images without that cache.
package images
