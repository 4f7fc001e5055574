package schedule

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/proa-project/proa/internal/config/httpproxy"
	"github.com/proa-project/proa/internal/config/settings"
)

// bucket is as much of S3 as a Store uses, for one upload at a time. `make backups` uses a real server.
type bucket struct {
	sync.Mutex
	versioned bool
	// fault, if set, may respond instead of the bucket. It runs with the lock held.
	fault func(http.ResponseWriter, *http.Request) (responded bool)

	objects, hidden map[string][]byte
	markers         map[string]bool
	files           map[string][]byte // of repositories, by their keys
	upload          []byte            // nil if none is under way
	requests        []*http.Request
}

func newBucket() *bucket {
	return &bucket{files: map[string][]byte{}, objects: map[string][]byte{}, hidden: map[string][]byte{}, markers: map[string]bool{}}
}

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.Lock()
	defer b.Unlock()
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	b.requests = append(b.requests, r.Clone(context.Background()))
	if b.fault == nil || !b.fault(w, r) {
		b.respond(w, r)
	}
}

func (b *bucket) respond(w http.ResponseWriter, r *http.Request) {
	query, name := r.URL.Query(), path.Base(r.URL.Path)
	w.Header().Set("ETag", `"tag"`)
	switch {
	case strings.Contains(r.URL.Path+query.Get("prefix"), "restic_"):
		b.respondForRepository(w, r)
	case query.Has("location"):
		fmt.Fprint(w, "<LocationConstraint>eu-west-2</LocationConstraint>")
	case query.Has("versioning"):
		s3Error(w, http.StatusForbidden, "AccessDenied")
	case query.Has("uploads") && r.Method == http.MethodGet:
		fmt.Fprint(w, "<ListMultipartUploadsResult/>")
	case query.Has("uploads"):
		b.upload = []byte{}
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case query.Has("uploadId"):
		b.continueUpload(w, r)
	case r.Method == http.MethodDelete:
		b.remove(name, query.Get("versionId"))
		w.WriteHeader(http.StatusNoContent)
	case query.Has("versions"):
		fmt.Fprint(w, "<ListVersionsResult>", entries("DeleteMarker", "marker", b.markers, nil),
			entries("Version", "data", b.objects, b.objects), entries("Version", "data", b.hidden, b.hidden), "</ListVersionsResult>")
	case query.Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult>", entries("Contents", "", b.objects, b.objects), "</ListBucketResult>")
	case b.objects[name] == nil:
		s3Error(w, http.StatusNotFound, "NoSuchKey")
	default:
		http.ServeContent(w, r, name, noon, bytes.NewReader(b.objects[name]))
	}
}

// respondForRepository keeps a deleted file of a bucket with versions under another key, unless its version is named.
func (b *bucket) respondForRepository(w http.ResponseWriter, r *http.Request) {
	query, key := r.URL.Query(), strings.TrimPrefix(r.URL.Path, "/bucket/")
	data, _ := io.ReadAll(r.Body)
	listed := maps.Clone(b.files)
	maps.DeleteFunc(listed, func(key string, _ []byte) bool { return !strings.HasPrefix(key, query.Get("prefix")) })

	switch sum := md5.Sum(data); {
	case query.Has("versions"):
		fmt.Fprint(w, "<ListVersionsResult>", entries("Version", "data", listed, listed), "</ListVersionsResult>")
	case query.Has("prefix"):
		fmt.Fprint(w, "<ListBucketResult>", entries("Contents", "", listed, listed), "</ListBucketResult>")
	case r.Method == http.MethodPut && r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]):
		s3Error(w, http.StatusBadRequest, "BadDigest")
	case r.Method == http.MethodPut:
		b.files[key] = data
		if b.versioned {
			w.Header().Set("X-Amz-Version-Id", "data")
		}
	case r.Method == http.MethodDelete:
		if b.versioned && !query.Has("versionId") && b.files[key] != nil {
			b.files["hidden/"+key] = b.files[key]
		}
		delete(b.files, key)
		w.WriteHeader(http.StatusNoContent)
	case b.files[key] == nil:
		s3Error(w, http.StatusNotFound, "NoSuchKey")
	default:
		http.ServeContent(w, r, key, noon, bytes.NewReader(b.files[key]))
	}
}

func (b *bucket) continueUpload(w http.ResponseWriter, r *http.Request) {
	data, _ := io.ReadAll(r.Body)
	switch sum := md5.Sum(data); {
	case b.upload == nil:
		s3Error(w, http.StatusNotFound, "NoSuchUpload")
	case r.Method == http.MethodPut && r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]):
		s3Error(w, http.StatusBadRequest, "BadDigest")
	case r.Method == http.MethodPut:
		b.upload = append(b.upload, data...)
	case r.Method == http.MethodDelete:
		b.upload = nil
		w.WriteHeader(http.StatusNoContent)
	default:
		b.objects[path.Base(r.URL.Path)] = b.upload
		b.upload = nil
		if b.versioned {
			w.Header().Set("X-Amz-Version-Id", "data")
		}
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
	}
}

func (b *bucket) remove(name, version string) {
	switch {
	case version == "marker":
		delete(b.markers, name)
		return
	case version == "data":
		delete(b.hidden, name)
	case b.versioned:
		b.hidden[name] = b.objects[name]
		b.markers[name] = true
	}
	delete(b.objects, name)
}

func entries[T any](element, version string, names map[string]T, content map[string][]byte) (list string) {
	for _, name := range slices.Sorted(maps.Keys(names)) {
		list += fmt.Sprintf("<%s><Key>%s</Key><Size>%d</Size><VersionId>%s</VersionId></%[1]s>", element, name, len(content[name]), version)
	}
	return list
}

func s3Error(w http.ResponseWriter, status int, code string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%[1]s</Message></Error>", code)
	return true
}

// open returns a store for any endpoint, all of whose connections lead to the bucket.
func (b *bucket) open(t *testing.T, endpoint, name string) *Store {
	server := httptest.NewTLSServer(b)
	t.Cleanup(server.Close)
	store, err := Open(settings.Bucket{Name: name}, configFile(t, "partSizeMiB: 5\nendpoint: "+endpoint+"\n"+keys), httpproxy.Settings{})
	must(t, err)
	t.Cleanup(store.Close)

	dialer := tls.Dialer{Config: server.Client().Transport.(*http.Transport).TLSClientConfig}
	must(t, store.medium.(*s3).connect(&http.Transport{DialTLSContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, network, server.Listener.Addr().String())
	}}))
	return store
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// roundTrip uploads, confirms and downloads an object.
func roundTrip(t *testing.T, store *Store, size int) {
	t.Helper()
	sent, o := make([]byte, size), objects("1")[0]
	_, _ = rand.Read(sent) // it never fails
	var err error
	o.Size, err = store.put(t.Context(), o.Name(), bytes.NewReader(sent))
	must(t, err)
	must(t, store.confirm(t.Context(), o))

	content, err := store.get(t.Context(), o.Name())
	must(t, err)
	defer content.Close()
	if received, err := io.ReadAll(content); err != nil || !bytes.Equal(received, sent) {
		t.Errorf("received %d bytes and %v, want the %d that were sent", len(received), err, size)
	}
}

func TestRequestsGoToTheEndpointAsItIsWritten(t *testing.T) {
	for _, c := range []struct{ endpoint, bucket, host, region string }{
		{"s3.eu-central-1.amazonaws.com", "bucket", "bucket.s3.eu-central-1.amazonaws.com", "eu-central-1"},
		{"s3.dualstack.eu-central-1.amazonaws.com", "bucket", "bucket.s3.dualstack.eu-central-1.amazonaws.com", "eu-central-1"},
		{"s3.xx-future-9.amazonaws.com", "with.dots", "s3.xx-future-9.amazonaws.com", "xx-future-9"},
		{"s3-eu-west-1.amazonaws.com:8443", "bucket", "bucket.s3-eu-west-1.amazonaws.com:8443", "eu-west-1"},
		{"s3.amazonaws.com", "bucket", "bucket.s3.amazonaws.com", "eu-west-2"},
		{"storage.googleapis.com", "bucket", "bucket.storage.googleapis.com", "eu-west-2"},
		{"s3.test", "bucket", "s3.test", "eu-west-2"},
	} {
		b := newBucket()
		roundTrip(t, b.open(t, "https://"+c.endpoint, c.bucket), 1000)
		for _, r := range b.requests {
			if r.Host != c.host {
				t.Errorf("%s: a request went to %s, want %s", c.endpoint, r.Host, c.host)
			}
		}

		// The signature has a time in seconds, so it can be repeated only within the same second.
		last := b.requests[len(b.requests)-1]
		again := signer.SignV4(*last.Clone(t.Context()), "AKIDprivate", "hunter2private", "", c.region)
		got, want := last.Header.Get("Authorization"), again.Header.Get("Authorization")
		if last.Header.Get("X-Amz-Date") == again.Header.Get("X-Amz-Date") && got != want {
			t.Errorf("%s: the signature is %s, want %s", c.endpoint, got, want)
		}
	}
}

func TestAddressingDecidesWhereTheBucketIsNamed(t *testing.T) {
	for endpoint, want := range map[string]string{
		"s3.test\naddressing: Virtual":                 "bucket.s3.test",
		"s3.eu-west-2.amazonaws.com\naddressing: path": "s3.eu-west-2.amazonaws.com",
	} {
		b := newBucket()
		roundTrip(t, b.open(t, "https://"+endpoint, "bucket"), 1000)
		for _, r := range b.requests {
			if r.Host != want {
				t.Errorf("%q: %s went to %s, want %s", endpoint, r.URL, r.Host, want)
			}
		}
	}
}

func TestStorageWithFewerPartsGetsAdvice(t *testing.T) {
	b := newBucket()
	b.fault = func(w http.ResponseWriter, r *http.Request) bool {
		return r.URL.Query().Get("partNumber") == "2" && s3Error(w, http.StatusBadRequest, "InvalidArgument")
	}
	_, err := b.open(t, "https://s3.test", "bucket").put(t.Context(), "name", bytes.NewReader(make([]byte, 6<<20)))
	if err == nil || !strings.Contains(err.Error(), "raise partSizeMiB") {
		t.Errorf("got %v, want advice to raise partSizeMiB", err)
	}
}

func TestVersionIDsWithoutVersionsHideNothing(t *testing.T) {
	for _, unimplemented := range []string{"versioning", "versions"} {
		b := newBucket()
		b.versioned = true
		b.fault = func(w http.ResponseWriter, r *http.Request) bool {
			return (r.URL.Query().Has(unimplemented) || r.URL.Query().Has("versions")) && s3Error(w, http.StatusNotImplemented, "NotImplemented")
		}
		store := b.open(t, "https://s3.test", "bucket")
		roundTrip(t, store, 10)
		if err := store.pruneVersions(t.Context(), func(all []Object) []Object { return all }); err != nil {
			t.Errorf("without %s: got %v, want no error", unimplemented, err)
		}
	}
}

func TestFileThatOthersHaveChangedKeepsItsVersions(t *testing.T) {
	version := func(kind, id, tag string, isLatest bool) string {
		return fmt.Sprintf("<%s><Key>restic_/pack</Key><VersionId>%s</VersionId><ETag>%s</ETag><IsLatest>%t</IsLatest></%[1]s>",
			kind, id, tag, isLatest)
	}
	for name, c := range map[string]struct {
		latest string
		want   []string
	}{
		"uploaded twice": {version("Version", "2", "good", true), []string{"2", "1"}},
		"overwritten":    {version("Version", "2", "bad", true), []string{""}},
		"hidden":         {version("DeleteMarker", "2", "", true), nil},
	} {
		b := newBucket()
		var deleted []string
		b.fault = func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodDelete {
				deleted = append(deleted, r.URL.Query().Get("versionId"))
			} else if r.URL.Query().Has("versions") {
				fmt.Fprint(w, "<ListVersionsResult>", c.latest, version("Version", "1", "good", false), "</ListVersionsResult>")
			}
			return r.URL.Query().Has("versions")
		}
		store := b.open(t, "https://s3.test", "bucket")
		store.medium.(*s3).noteVersion("1")
		if err := store.removeFile(t.Context(), "restic_/pack"); err != nil || !slices.Equal(deleted, c.want) {
			t.Errorf("%s: deleted the versions %q, %v; want %q", name, deleted, err, c.want)
		}
	}
}

func TestTransfersOutlastAnOutage(t *testing.T) {
	isCompletion := func(r *http.Request) bool { return r.Method == http.MethodPost && r.URL.Query().Has("uploadId") }
	slowDown := func(_ *bucket, w http.ResponseWriter, _ *http.Request) {
		s3Error(w, http.StatusServiceUnavailable, "SlowDown")
	}
	disconnect := func(*bucket, http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	loseResponse := func(b *bucket, _ http.ResponseWriter, r *http.Request) {
		b.respond(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}
	sendHalf := func(b *bucket, w http.ResponseWriter, r *http.Request) {
		whole := httptest.NewRecorder()
		b.respond(whole, r)
		maps.Copy(w.Header(), whole.Header())
		w.WriteHeader(whole.Code)
		_, _ = w.Write(whole.Body.Bytes()[:whole.Body.Len()/2])
	}
	isSecondPart := func(r *http.Request) bool { return r.URL.Query().Get("partNumber") == "2" }

	for name, c := range map[string]struct {
		affects func(*http.Request) bool
		fail    func(*bucket, http.ResponseWriter, *http.Request)
	}{
		"location":            {func(r *http.Request) bool { return r.URL.Query().Has("location") }, slowDown},
		"location disconnect": {func(r *http.Request) bool { return r.URL.Query().Has("location") }, disconnect},
		"list":                {func(r *http.Request) bool { return r.URL.Query().Has("list-type") }, slowDown},
		"part":                {isSecondPart, slowDown},
		"part disconnect":     {isSecondPart, disconnect},
		"completion":          {isCompletion, slowDown},
		"lost completion":     {isCompletion, loseResponse},
		"download":            {func(r *http.Request) bool { return r.URL.RawQuery == "" }, sendHalf},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, failures := newBucket(), 0
			b.fault = func(w http.ResponseWriter, r *http.Request) bool {
				if failures > attempts || !c.affects(r) {
					return false
				}
				failures++
				c.fail(b, w, r)
				return true
			}
			roundTrip(t, b.open(t, "https://s3.test", "bucket"), 5<<20+1000)
			if failures <= attempts {
				t.Errorf("%d requests have failed, want more than the library repeats", failures)
			}
		})
	}
}

func TestLastingFailureDiscardsTheUpload(t *testing.T) {
	t.Parallel()
	for status, patience := range map[int]time.Duration{http.StatusForbidden: time.Hour, http.StatusBadGateway: time.Millisecond} {
		b := newBucket()
		b.fault = func(w http.ResponseWriter, r *http.Request) bool {
			return r.Method == http.MethodPut && s3Error(w, status, "Cause")
		}
		store := b.open(t, "https://s3.test", "bucket")
		store.medium.(*s3).patience = patience
		_, err := store.put(t.Context(), "name", strings.NewReader("content"))
		if err == nil || !strings.Contains(err.Error(), "Cause") || b.upload != nil || len(b.objects) > 0 {
			t.Errorf("status %d: got %v, the parts %q and the objects %v; want only the error", status, err, b.upload, b.objects)
		}
	}
}

func TestVersionsOfExpiredBackupsAreDeleted(t *testing.T) {
	for _, c := range []struct {
		name              string
		versioned, denied bool
		hidden            string // afterwards
	}{
		{"versions", true, false, "1m 2x 5"},
		{"locked versions", true, true, "1 1m 2 2x 5"},
		{"no versions and no permission", false, true, "1 1m 2x 5"},
	} {
		b := newBucket()
		b.versioned = c.versioned
		b.fault = func(w http.ResponseWriter, r *http.Request) bool {
			return c.denied && r.URL.Query().Get("versionId") == "data" && s3Error(w, http.StatusForbidden, "AccessDenied")
		}
		for _, o := range objects("2 3 4") {
			b.objects[o.Name()] = nil
		}
		for _, o := range objects("1 1m 2x 5") { // 1 has expired before, and someone else has deleted the others
			b.hidden[o.Name()] = nil
			b.markers[o.Name()] = true
		}

		store, fresh := b.open(t, "https://s3.test", "bucket"), objects("6")[0]
		_, err := store.put(t.Context(), fresh.Name(), strings.NewReader("content"))
		must(t, err)
		keepThree := func(all []Object) []Object { return expired(all, fresh, settings.Keep{Last: 3}) }
		all, err := store.List(t.Context())
		must(t, err)
		for _, old := range keepThree(all) {
			must(t, store.remove(t.Context(), old))
		}
		if err := store.pruneVersions(t.Context(), keepThree); (err != nil) != (c.versioned && c.denied) {
			t.Errorf("%s: got %v, want an error only if versions remain", c.name, err)
		}

		expectNames(t, c.name+": visible", b.objects, "3 4 6")
		expectNames(t, c.name+": hidden", b.hidden, c.hidden)
		expectNames(t, c.name+": markers", b.markers, c.hidden)
	}
}

func expectNames[T any](t *testing.T, what string, got map[string]T, words string) {
	t.Helper()
	var want []string
	for _, o := range objects(words) {
		want = append(want, o.Name())
	}
	slices.Sort(want)
	if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, want) {
		t.Errorf("%s: got %v, want %v", what, names, want)
	}
}

func TestRestoredClusterUploadsNothingWithoutItsEncryption(t *testing.T) {
	b := newBucket()
	b.objects[objects("1e")[0].Name()] = nil
	_, err := b.open(t, "https://s3.test", "bucket").Upload(t.Context(), objects("2r")[0], clearText, func(io.Writer) error {
		t.Error("a backup is written")
		return nil
	})
	if err != errLostEncryption {
		t.Errorf("got %v, want %v", err, errLostEncryption)
	}
}
