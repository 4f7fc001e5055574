//go:build !amd64

package oci

func hasX32() bool { return true } // only amd64 has the x32 ABI; true leaves profiles unchanged
