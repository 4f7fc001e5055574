package schedule

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7"
)

// pruneVersions frees the space of the expired backups in a bucket with versions. A backup that someone else has hidden
// stays until it expires too, because versions exist to undo that.
func (s *s3) pruneVersions(ctx context.Context, expired policy) error {
	if !s.hasVersions(ctx) {
		return nil
	}
	entries, err := s.list(ctx, minio.ListObjectsOptions{Prefix: s.key(namePrefix), WithVersions: true})
	if isUnimplemented(err) {
		return nil
	} else if err != nil {
		return s.failed("list the versions in", err)
	}
	// Hidden backups take places in the policy, which must not cost those that prune has kept.
	kept, err := s.List(ctx)
	if err != nil {
		return err
	}
	visible := map[string]bool{}
	for _, o := range kept {
		visible[o.Name()] = true
	}

	var all []Object
	versions, markers := map[string][]string{}, map[string][]string{}
	for _, entry := range entries {
		o, ok := s.parseKey(entry.Key)
		if !ok {
			continue
		}
		if len(versions[o.Name()])+len(markers[o.Name()]) == 0 {
			all = append(all, o)
		}
		if entry.IsDeleteMarker {
			markers[o.Name()] = append(markers[o.Name()], entry.VersionID)
		} else {
			versions[o.Name()] = append(versions[o.Name()], entry.VersionID)
		}
	}
	slices.SortFunc(all, lastFirst)

	for _, old := range expired(all) {
		if visible[old.Name()] {
			continue
		}
		// The markers go last, and stay with a version that is locked. Otherwise the backup would appear again.
		removeErr := s.removeVersions(ctx, old.Name(), slices.Concat(versions[old.Name()], markers[old.Name()])...)
		err = cmp.Or(err, removeErr)
	}
	return cmp.Or(err, s.hidden)
}

func (s *s3) noteVersion(id string) {
	if id != "" && id != "null" {
		s.versioned.Store(true)
	}
}

// hasVersions reports whether the bucket is known to keep versions. The IDs that it gives to uploads count only if the
// credentials may not ask, because Cloudflare R2 has such IDs but no versions.
func (s *s3) hasVersions(ctx context.Context) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keepsVersions == nil {
		config, err := s.client.GetBucketVersioning(ctx, s.place.Name)
		s.keepsVersions = new(config.Enabled() || config.Suspended() || err != nil && !isUnimplemented(err) && s.versioned.Load())
	}
	return *s.keepsVersions
}

func isUnimplemented(err error) bool {
	return minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented
}

func (s *s3) remove(ctx context.Context, o Object) error { return s.removeVersions(ctx, o.Name(), "") }

// removeVersions deletes versions of an object in order, until one fails. "" stands for the object itself.
func (s *s3) removeVersions(ctx context.Context, name string, versions ...string) error {
	for _, version := range versions {
		err := s.retry(ctx, func() error {
			return s.client.RemoveObject(ctx, s.place.Name, s.key(name), minio.RemoveObjectOptions{VersionID: version})
		})
		code := minio.ToErrorResponse(err).Code
		if isGone := code == minio.NoSuchKey || code == minio.NoSuchVersion; err != nil && !isGone { // Google reports those
			return s.failed("delete "+name+" from", err)
		}
	}
	return nil
}
