package schedule

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/proa-project/proa/internal/userdata/archive"
)

// errAbandoned ends the content of a failed backup. Its own error must not reach put, which takes
// io.ErrUnexpectedEOF for the end of the content.
var errAbandoned = errors.New("the backup has failed")

var errLostEncryption = errors.New("the backups were encrypted before the cluster was restored, but now they would not be: " +
	"pass keys in --backup-recipients to `proa up`, or use another prefix for backups without encryption")

// Upload stores the backup that write produces, encrypted for the recipients, and returns o with its remaining fields
// set, and a sequence number of at least its own. It checks the backup on the way, and creates no object unless that
// is complete.
func (s *Store) Upload(ctx context.Context, o Object, recipients []string, write func(io.Writer) error) (Object, error) {
	return s.upload(ctx, o, recipients, io.Discard, func(w io.Writer, _ Object) error { return write(w) })
}

// upload is Upload, but passes the object with its name to write, and copies what it stores to tee.
func (s *Store) upload(
	ctx context.Context, o Object, recipients []string, tee io.Writer, write func(io.Writer, Object) error,
) (Object, error) {
	if len(recipients) == 0 {
		return o, NoRecipientsError{Flag: "--recipients"}
	}
	keys, err := ParseRecipients(recipients)
	if err != nil {
		return o, err
	}
	before, takeovers, err := s.history(ctx, o.Cluster)
	if err != nil {
		return o, err
	}
	if len(keys) == 0 && lostEncryption(before, o.Origin) {
		return o, errLostEncryption
	}
	o.Sequence = max(o.Sequence, nextSequence(before, o.Cluster), takeoverSequence(takeovers, o.Cluster))
	o.Encrypted = len(keys) > 0
	if !o.Scheduled {
		_ = s.abortUnfinished(ctx, o) // it must not prevent a backup; a schedule raises an alarm instead
	}

	content, pipe := io.Pipe()
	written := make(chan error, 1)
	named := o
	go func() {
		err := archive.WriteChecked(io.MultiWriter(pipe, tee), func(w io.Writer) error { return write(w, named) }, keys...)
		written <- err // before the upload fails, to tell cause from effect
		if err != nil {
			pipe.CloseWithError(errAbandoned)
		}
		_ = pipe.Close()
	}()
	o.Size, err = s.put(ctx, o.Name(), content)

	writeEndedFirst := len(written) > 0
	_ = content.Close()
	if writeErr := <-written; writeErr != nil && (writeEndedFirst || err == nil) {
		return o, writeErr
	}
	if err != nil {
		return o, s.noteFull(err)
	}
	return o, s.confirm(ctx, o)
}

// confirm returns an error unless a restore would find the whole object. It needs no permission to read objects.
func (s *Store) confirm(ctx context.Context, o Object) error {
	all, err := s.List(ctx)
	if err == nil && !slices.ContainsFunc(all, func(found Object) bool { return found.Name() == o.Name() && found.Size == o.Size }) {
		err = fmt.Errorf("the storage has accepted %s, but does not list it with %d bytes", s.URL(o.Name()), o.Size)
	}
	return err
}

// Download returns the content of the named backup. identityFile holds the private key if it is encrypted, and must be ""
// otherwise.
func (s *Store) Download(ctx context.Context, name, identityFile string) (io.ReadCloser, error) {
	body, err := s.get(ctx, name)
	if err != nil {
		return nil, err
	}
	plain, err := archive.Decrypt(body, identityFile)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", s.URL(name), err), body.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{plain, body}, nil
}
