package schedule

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// This file keeps the files of repositories in a bucket.

// fileError adds what a failure means to its description.
type fileError struct {
	error
	meaning error
}

func (e fileError) Unwrap() error { return e.meaning }

func (s *s3) putFile(ctx context.Context, name string, data []byte) error {
	sum := md5.Sum(data)
	checksum := base64.StdEncoding.EncodeToString(sum[:])
	options := minio.PutObjectOptions{ContentType: "application/octet-stream", DisableContentSha256: s.rejectsSignedChunks()}
	return s.failed("upload to", s.retry(ctx, func() error {
		done, err := s.client.PutObject(ctx, s.place.Name, s.key(name), bytes.NewReader(data), int64(len(data)), checksum, "", options)
		s.noteVersion(done.VersionID)
		return err
	}))
}

func (s *s3) getFile(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	var options minio.GetObjectOptions
	if length > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	}
	err = s.retry(ctx, func() error {
		body, info, header, err := s.client.GetObject(ctx, s.place.Name, s.key(name), options)
		if err != nil {
			return err
		}
		defer body.Close()

		received := bytes.NewBuffer(make([]byte, 0, max(0, min(info.Size, 16<<20))+bytes.MinRead))
		_, err = received.ReadFrom(io.LimitReader(body, restic.MaxFile))
		data = received.Bytes()
		if size := int64(len(data)); length > 0 && header.Get("Content-Range") == "" { // HTTP lets a server ignore a range
			data = data[min(offset, size):min(offset+length, size)]
		}
		return err
	})

	failure := s.failed("download "+name+" from", err)
	switch response := minio.ToErrorResponse(err); {
	case response.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return nil, nil
	case response.Code == minio.NoSuchKey:
		return nil, fileError{failure, fs.ErrNotExist}
	case response.Code == minio.AccessDenied:
		return nil, fileError{failure, fs.ErrPermission}
	}
	return data, failure
}

func (s *s3) listFiles(ctx context.Context, dir string) (listing, error) {
	start := s.key(dir) + "/"
	entries, err := s.list(ctx, minio.ListObjectsOptions{Prefix: start, Recursive: true})
	files := listing{}
	for _, entry := range entries {
		files[strings.TrimPrefix(entry.Key, start)] = fileInfo{entry.Size, modificationOf(entry.LastModified)}
	}
	return files, s.failed("list", err)
}

func (s *s3) names(ctx context.Context, dir, prefix string) (names []string, _ error) {
	start := s.key(path.Join(dir, prefix))
	entries, err := s.list(ctx, minio.ListObjectsOptions{Prefix: start})
	for _, entry := range entries {
		if below, ok := strings.CutPrefix(entry.Key, start); ok {
			rest, _, _ := strings.Cut(below, "/")
			names = append(names, prefix+rest)
		}
	}
	return names, s.failed("list", err)
}

// removeFile deletes the file's versions too. If that fails, it hides the file, and pruneVersions reports the failure.
// A file that someone else has hidden or overwritten keeps its versions, because one of them may be the only good copy.
func (s *s3) removeFile(ctx context.Context, name string) error {
	if s.hasVersions(ctx) {
		versions, err := s.list(ctx, minio.ListObjectsOptions{Prefix: s.key(name), WithVersions: true})
		err = s.failed("list the versions in", err)
		versions = slices.DeleteFunc(versions, func(v minio.ObjectInfo) bool { return v.Key != s.key(name) })
		if slices.ContainsFunc(versions, func(v minio.ObjectInfo) bool { return v.IsDeleteMarker && v.IsLatest }) {
			return err
		}
		contents := map[string]bool{} // a repeated upload adds a version with the same
		for _, version := range versions {
			if !version.IsDeleteMarker {
				contents[version.ETag] = true
			}
		}
		if len(contents) > 1 {
			return s.removeVersions(ctx, name, "")
		}
		for _, version := range versions {
			if err == nil {
				err = s.removeVersions(ctx, name, version.VersionID)
			}
		}
		if err == nil {
			return nil
		}
		s.mu.Lock()
		s.hidden = cmp.Or(s.hidden, err)
		s.mu.Unlock()
	}
	return s.removeVersions(ctx, name, "")
}

func (*s3) removeEmpty(string) {}

func (*s3) mountPoint(context.Context) (string, error) { return "", nil }

func (*s3) onStall(func()) {}
