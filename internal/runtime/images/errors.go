package images

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"regexp"
	"strings"
	"syscall"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	remoteerrors "github.com/containerd/containerd/v2/core/remotes/errors"
	"github.com/containerd/errdefs"
)

// Kinds of errors, for errors.Is. ErrNotFound also satisfies errdefs.IsNotFound.
var (
	ErrNotFound     = fmt.Errorf("no such image: %w", errdefs.ErrNotFound)
	ErrUnauthorized = errors.New("access denied")
	ErrUnreachable  = errors.New("registry unavailable")
	ErrInterrupted  = errors.New("download interrupted")
	ErrBadReference = fmt.Errorf("invalid image name: %w", errdefs.ErrInvalidArgument)
	ErrNoPlatform   = errors.New("no image for this platform")
	ErrDiskFull     = errors.New("no space left on the disk")
	ErrCorrupt      = errors.New("content is corrupt")
	ErrBadArchive   = errors.New("not a usable image archive")
	ErrUnsupported  = errors.New("unsupported image")
)

// Error is a failed operation on an image. Callers check Kind, which is one of the errors above. Hint tells the user
// more about the cause or what to do.
type Error struct {
	Op   string // "pull", "import", …
	Ref  string
	Kind error // nil for any other error
	Hint string
	Err  error
}

// Error returns a message like "pull docker.io/library/nginx:9: no such image: … (…)".
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Op)
	if e.Ref != "" {
		b.WriteString(" " + e.Ref)
	}
	kind := ""
	if e.Kind != nil {
		kind, _, _ = strings.Cut(e.Kind.Error(), ": ")
		b.WriteString(": " + kind)
	}
	if e.Err != nil && e.Err.Error() != "" {
		b.WriteString(": " + strings.TrimPrefix(plain(e.Err.Error()), kind+": "))
	}
	if e.Hint != "" {
		b.WriteString(" (" + e.Hint + ")")
	}
	return b.String()
}

// noise matches the parts of containerd's messages that only name its own functions.
var noise = regexp.MustCompile(`failed to copy: |httpReadSeeker: failed open: |failed to do request: |failed commit on ref "[^"]*": |failed to extract layer \([^)]*\) to overlayfs as "[^"]*": |: failed precondition$`)

func plain(text string) string { return noise.ReplaceAllString(text, "") }

// Unwrap returns the kind and the cause.
func (e *Error) Unwrap() []error {
	var errs []error
	if e.Kind != nil {
		errs = append(errs, e.Kind)
	}
	if e.Err != nil {
		errs = append(errs, e.Err)
	}
	return errs
}

// classify returns err as an *Error of the operation op on ref, with the kind that it finds
// from the errors of containerd's packages, the network and the file system.
func classify(op, ref string, err error) error {
	if err == nil {
		return nil
	}
	var already *Error
	if errors.As(err, &already) {
		return err
	}
	hint, kind := kindOf(err)
	if kind == nil && op == "pull" {
		hint, kind = remoteKind(err)
	}
	if kind == nil && errdefs.IsNotFound(err) {
		kind = ErrNotFound
	}
	return &Error{Op: op, Ref: ref, Kind: kind, Hint: hint, Err: err}
}

func kindOf(err error) (hint string, kind error) {
	for _, known := range []error{ErrUnauthorized, ErrUnreachable, ErrInterrupted, ErrBadReference, ErrNoPlatform, ErrDiskFull, ErrCorrupt, ErrBadArchive, ErrUnsupported} {
		if errors.Is(err, known) {
			return "", known
		}
	}
	text := err.Error()
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return "the partial data was discarded", ErrDiskFull
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return "", ErrInterrupted
	case strings.Contains(text, "no match for platform"):
		return "", ErrNoPlatform
	case isCorrupt(text):
		return "the partial data was discarded", ErrCorrupt
	}
	return "", nil
}

// isCorrupt recognizes the messages by which the content store, the unpacker and the
// decompressors report wrong content. They have no error values.
func isCorrupt(text string) bool {
	for _, mark := range []string{
		"unexpected commit digest", "unexpected commit size", "wrong diff id",
		"flate: corrupt input", "gzip: invalid", "archive/tar: invalid", "invalid checksum",
		"number of layers and diffIDs don't match", "magic number mismatch",
	} {
		if strings.Contains(text, mark) {
			return true
		}
	}
	return false
}

// remoteKind classifies errors of a registry and of the network.
func remoteKind(err error) (hint string, kind error) {
	if errors.Is(err, docker.ErrInvalidAuthorization) {
		return "the registry did not accept the credentials", ErrUnauthorized
	}
	var status remoteerrors.ErrUnexpectedStatus
	if errors.As(err, &status) {
		return statusKind(status.StatusCode)
	}
	if strings.Contains(err.Error(), "401 Unauthorized") || strings.Contains(err.Error(), "no basic auth credentials") {
		return statusKind(http.StatusUnauthorized)
	}
	var netErr net.Error // errors of local files have its methods too
	var file *fs.PathError
	var dns *net.DNSError
	switch {
	case errors.As(err, &file):
		return "", nil
	case errors.As(err, &dns):
		return "DNS lookup of the registry failed", ErrUnreachable
	case errors.Is(err, syscall.ECONNREFUSED):
		return "nothing is listening at the registry's address", ErrUnreachable
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "a retry resumes the download", ErrInterrupted
	case errors.As(err, &netErr), strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return "", ErrUnreachable
	}
	return "", nil
}

func statusKind(code int) (hint string, kind error) {
	switch {
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		return "the image does not exist or requires credentials", ErrUnauthorized
	case code == http.StatusNotFound:
		return "", ErrNotFound
	case code == http.StatusTooManyRequests:
		return "the registry is rate limiting requests", ErrUnreachable
	case code >= 500:
		return "", ErrUnreachable
	}
	return "", nil
}

// resumable reports whether a later pull can continue the download.
func resumable(err error) bool {
	return errors.Is(err, ErrUnreachable) || errors.Is(err, ErrInterrupted)
}
