package images

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
)

// Normalize returns the full form of an image name: "nginx" is docker.io/library/nginx:latest. If both a tag and a
// digest are given, the tag is dropped.
func Normalize(name string) (string, error) {
	named, err := parse(name)
	if err != nil {
		return "", err
	}
	return named.String(), nil
}

func parse(name string) (reference.Named, error) {
	named, err := reference.ParseDockerRef(name)
	if err != nil {
		return nil, &Error{Op: "parse", Ref: fmt.Sprintf("%q", name), Kind: ErrBadReference, Err: err}
	}
	return named, nil
}

var (
	hexID   = regexp.MustCompile(`^[0-9a-f]{64}$`)
	shortID = regexp.MustCompile(`^(sha256:)?[0-9a-f]{4,64}$`)
)

// asID returns ref as a normalized image ID, and reports whether ref is a full-length ID.
func asID(ref string) (string, bool) {
	hex := strings.TrimPrefix(ref, "sha256:")
	if !hexID.MatchString(hex) {
		return "", false
	}
	return "sha256:" + hex, true
}

// digestRef returns a reference of the form repository@digest.
func digestRef(named reference.Named, dgst digest.Digest) string {
	return reference.TrimNamed(named).String() + "@" + dgst.String()
}
