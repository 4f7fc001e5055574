// Package layercache keeps unpacked image layers in a directory that several image stores, in different processes, share.
//
//	layers/<name>/fs/         the files of a layer, in the format of overlayfs; never changed
//	layers/<name>/layer.json  its identity and size
//	layers/<name>/origins/    where it was downloaded from (see Cache.Proof)
//	users/<id>/root           a link to an image store
//	users/<id>/anchor         a hard link to a file in that store, which may be renamed
//	users/<id>/<name>         that store holds the layer
//	blobs/<digest>            hard links to the blobs that stores keep (see Cache.ShareBlob)
//	tmp/                      layers that are being unpacked or deleted, each locked by its process
//	claims                    byte-range locks, one for each layer that is being downloaded
//
// There is no daemon and no database. A layer appears and disappears by one rename, under a lock on the directory. Its
// files are flushed before it appears, and deleted after its disappearance is flushed, so it is complete or absent after
// any crash.
//
// A layer is never deleted while a store holds it. It is deleted immediately when the last store stops using it. The layers
// of a store that was itself deleted stay for the next cluster, within the limits of evictable.
//
// The cache does not decide who may use a layer, and does not verify one. The image store does both.
package layercache
