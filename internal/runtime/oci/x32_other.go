//go:build !amd64

package oci

// hasX32 returns true so that callers leave seccomp profiles unchanged. Removing the x32 ABI from a profile is an
// optimization that applies only to amd64.
func hasX32() bool { return true }
