// Package whiteout has the names with which OCI layers and overlayfs hide the files of lower layers.
package whiteout

import "github.com/moby/sys/userns"

const (
	// Prefix precedes the name of a file that an OCI layer deletes.
	Prefix = ".wh."
	// Opaque is the entry with which an OCI layer deletes the former contents of a directory.
	Opaque = ".wh..wh..opq"
)

// XattrPrefix returns the prefix of overlayfs's own xattrs. It differs in a user namespace, where trusted.* cannot be set.
func XattrPrefix() string {
	if userns.RunningInUserNS() {
		return "user.overlay."
	}
	return "trusted.overlay."
}

// OpaqueXattr returns the xattr that is "y" on a directory that hides those of lower layers.
func OpaqueXattr() string { return XattrPrefix() + "opaque" }
