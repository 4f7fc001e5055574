package schedule

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/proa-project/proa/internal/config/httpproxy"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/printable"
)

const (
	// attempts is how often the library sends a request, within about a second, before s3.retry takes over.
	attempts = 3
	// maxMessage limits a server's error message, in bytes.
	maxMessage = 500
)

// s3 is a medium below a prefix of a bucket.
type s3 struct {
	place  settings.Bucket
	config Config
	client *minio.Core
	// reached is set once the storage has accepted a request.
	reached atomic.Bool
	// versioned is set once the storage has given an upload a version.
	versioned atomic.Bool
	// patience is how long retry repeats a request.
	patience time.Duration

	mu            sync.Mutex
	keepsVersions *bool // the result of hasVersions
	hidden        error // why the versions of a repository's file were not deleted
}

// Open returns a client for the storage that the file at configPath describes. It makes no request.
func Open(place settings.Bucket, configPath string, proxy httpproxy.Settings) (*Store, error) {
	c, err := LoadConfig(configPath)
	if err != nil {
		return nil, err
	}

	open, closeAll := context.WithCancel(context.Background())
	s := &s3{place: place, config: c, patience: outageTimeout}
	err = s.connect(&http.Transport{
		Proxy: func(r *http.Request) (*url.URL, error) { return proxy.Func()(r.URL) },
		DialContext: func(_ context.Context, network, address string) (net.Conn, error) {
			return dial(open, network, address)
		},
		TLSClientConfig:    &tls.Config{RootCAs: c.roots},
		DisableCompression: true,
	})
	if err != nil {
		closeAll()
		return nil, fmt.Errorf("%s: %w", configPath, err)
	}
	return &Store{medium: s, place: place, Close: closeAll}, nil
}

func (s *s3) connect(network http.RoundTripper) (err error) {
	c := s.config
	// The credentials are static, because the library's other providers search the environment and metadata services.
	s.client, err = minio.NewCore(c.endpoint.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(c.AccessKeyID, c.SecretAccessKey, c.SessionToken),
		Secure: c.endpoint.Scheme == "https", Region: c.Region, Transport: transport{network, s}, MaxRetries: attempts,
		BucketLookup: c.lookup(),
	})
	return err
}

func (s *s3) key(name string) string { return path.Join(s.place.Path, name) }

// failed describes the failure of a request, without credentials. It returns nil if err is.
func (s *s3) failed(action string, err error) error {
	if err == nil {
		return nil
	}
	message := printable.Line(printable.Truncate(s.config.redact(err.Error()), maxMessage))
	failure := fmt.Errorf("%s %s at %s: %s", action, s.place, s.config.endpoint.Host, message)
	if isFull(err) {
		return fileError{failure, syscall.ENOSPC}
	}
	return failure
}

// fullWords match how providers report an exhausted disk or quota, for which S3 has no code.
var fullWords = regexp.MustCompile(`(?i)quota|storage.?full|cap.exceeded|insufficient.?(storage|capacity)|no.space|no.writable.volumes`)

func isFull(err error) bool {
	response, ok := errors.AsType[minio.ErrorResponse](err)
	return ok && (response.StatusCode == http.StatusInsufficientStorage || fullWords.MatchString(response.Code+" "+response.Message))
}

func (s *s3) List(ctx context.Context) ([]Object, error) {
	entries, err := s.list(ctx, minio.ListObjectsOptions{Prefix: s.key(namePrefix)})
	if err != nil {
		return nil, s.failed("list", err)
	}

	var all []Object
	for _, entry := range entries {
		if o, ok := s.parseKey(entry.Key); ok {
			o.Size = entry.Size
			o.modified = modificationOf(entry.LastModified)
			all = append(all, o)
		}
	}
	slices.SortFunc(all, lastFirst)
	return all, nil
}

func (s *s3) list(ctx context.Context, options minio.ListObjectsOptions) (entries []minio.ObjectInfo, err error) {
	err = s.retry(ctx, func() error {
		entries = nil
		for entry := range s.client.ListObjectsIter(ctx, s.place.Name, options) {
			if entry.Err != nil {
				return entry.Err
			}
			entries = append(entries, entry)
		}
		return ctx.Err() // the library then ends the list early, without an error
	})
	return entries, err
}

func (s *s3) parseKey(key string) (Object, bool) {
	o, ok := parseName(path.Base(key))
	return o, ok && key == s.key(o.Name())
}

// abortUnfinished discards parts, which take up space although no listing of objects shows them.
func (s *s3) abortUnfinished(ctx context.Context, next Object) (err error) {
	for upload := range s.client.ListIncompleteUploads(ctx, s.place.Name, s.key(namePrefix), true) { // it must be drained
		o, ok := s.parseKey(upload.Key)
		switch {
		case upload.Err != nil:
			err = upload.Err
		case err == nil && ok && o.isAbandonedBy(next):
			err = s.client.AbortMultipartUpload(ctx, s.place.Name, upload.Key, upload.UploadID)
			if minio.ToErrorResponse(err).Code == minio.NoSuchUpload {
				err = nil
			}
		}
	}
	return s.failed("discard unfinished uploads in", err)
}
