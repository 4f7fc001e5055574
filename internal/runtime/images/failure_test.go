package images_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/internal/runtime/images/layercache"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

// fakeRegistry serves one image and misbehaves as configured.
type fakeRegistry struct {
	*httptest.Server
	image *imagetest.Built

	mu sync.Mutex
	// blob is asked before a layer is served; true = it has responded.
	blob func(w http.ResponseWriter, r *http.Request, data []byte) bool
	// manifest likewise.
	manifest func(w http.ResponseWriter, r *http.Request) bool
	gets     map[string]int // of each blob
	ranges   []string
}

func newFakeRegistry(t *testing.T, img *imagetest.Built) *fakeRegistry {
	t.Helper()
	f := &fakeRegistry{image: img, gets: map[string]int{}}
	f.Server = httptest.NewServer(f)
	t.Cleanup(f.Close)
	return f
}

func (f *fakeRegistry) ref() string { return strings.TrimPrefix(f.URL, "http://") + "/app:1" }

func (f *fakeRegistry) set(fn func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn()
}

func (f *fakeRegistry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	manifest, blob := f.manifest, f.blob
	f.mu.Unlock()
	switch {
	case strings.Contains(r.URL.Path, "/manifests/"):
		if manifest != nil && manifest(w, r) {
			return
		}
		w.Header().Set("Content-Type", f.image.Target.MediaType)
		w.Header().Set("Docker-Content-Digest", f.image.Target.Digest.String())
		w.Header().Set("Content-Length", strconv.Itoa(len(f.image.Target.Data)))
		if r.Method != http.MethodHead {
			w.Write(f.image.Target.Data)
		}
	case strings.Contains(r.URL.Path, "/blobs/"):
		f.serveBlob(w, r, blob)
	default:
		http.NotFound(w, r)
	}
}

func (f *fakeRegistry) serveBlob(w http.ResponseWriter, r *http.Request, blob func(http.ResponseWriter, *http.Request, []byte) bool) {
	want := r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:]
	for _, b := range f.image.Blobs {
		if b.Digest.String() != want {
			continue
		}
		f.set(func() {
			f.gets[want]++
			if rng := r.Header.Get("Range"); rng != "" {
				f.ranges = append(f.ranges, rng)
			}
		})
		if strings.Contains(b.MediaType, "layer") && blob != nil && blob(w, r, b.Data) {
			return
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b.Data))
		return
	}
	http.NotFound(w, r)
}

// replaceInManifest replaces text that must occur in the manifest, and updates the manifest's digest and size.
func replaceInManifest(t *testing.T, manifest *imagetest.Blob, from, to string) {
	t.Helper()
	if !bytes.Contains(manifest.Data, []byte(from)) {
		t.Fatalf("no %s in %s", from, manifest.Data)
	}
	manifest.Data = bytes.ReplaceAll(manifest.Data, []byte(from), []byte(to))
	manifest.Digest, manifest.Size = manifest.Digest.Algorithm().FromBytes(manifest.Data), int64(len(manifest.Data))
}

// big is an image with one layer of some megabytes that don't compress.
func big(t *testing.T, size int) *imagetest.Built {
	t.Helper()
	body := make([]byte, size)
	if _, err := rand.NewChaCha8([32]byte{}).Read(body); err != nil {
		t.Fatal(err)
	}
	return build(t, imagetest.Image{Layers: []imagetest.Layer{{{Path: "small", Body: []byte("x")}}, {{Path: "big", Body: body}}}})
}

// TestPullFailures checks that every failure is reported by its kind and leaves nothing behind, and that the same pull succeeds
// once the registry responds correctly.
func TestPullFailures(t *testing.T) {
	reject := func(code int) func(http.ResponseWriter, *http.Request) bool {
		return func(w http.ResponseWriter, _ *http.Request) bool { w.WriteHeader(code); return true }
	}
	for name, c := range map[string]struct {
		manifest func(http.ResponseWriter, *http.Request) bool
		blob     func(http.ResponseWriter, *http.Request, []byte) bool
		kind     error
		keeps    bool // what was downloaded, for the next try
	}{
		"manifest 401":          {manifest: reject(401), kind: images.ErrUnauthorized},
		"manifest 403":          {manifest: reject(403), kind: images.ErrUnauthorized},
		"manifest 404":          {manifest: reject(404), kind: images.ErrNotFound},
		"manifest 500":          {manifest: reject(500), kind: images.ErrUnreachable, keeps: true},
		"manifest 429":          {manifest: reject(429), kind: images.ErrUnreachable, keeps: true},
		"manifest wrong digest": {manifest: wrongManifest, kind: images.ErrCorrupt},
		"blob 404": {blob: func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
			w.WriteHeader(http.StatusNotFound)
			return true
		}, kind: images.ErrNotFound},
		"blob 500": {blob: func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
			w.WriteHeader(http.StatusInternalServerError)
			return true
		}, kind: images.ErrUnreachable, keeps: true},
		"blob other bytes": {blob: otherBytes, kind: images.ErrCorrupt},
		"blob cut":         {blob: cut, kind: images.ErrInterrupted, keeps: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t)
			reg := newFakeRegistry(t, big(t, 1<<20))
			reg.set(func() { reg.manifest, reg.blob = c.manifest, c.blob })
			_, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{})
			if !errors.Is(err, c.kind) {
				t.Errorf("got %v, want %v", err, c.kind)
			}
			t.Log(err)
			if !c.keeps {
				checkEmpty(t, s)
			}
			if all, err := s.List(t.Context()); err != nil || len(all) != 0 {
				t.Errorf("List: %v, %v", all, err)
			}
			reg.set(func() { reg.manifest, reg.blob = nil, nil })
			if _, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{}); err != nil {
				t.Errorf("second pull: %v", err)
			}
		})
	}
}

func wrongManifest(w http.ResponseWriter, r *http.Request) bool {
	w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
	w.Header().Set("Docker-Content-Digest", digest.FromString("something else").String())
	w.Header().Set("Content-Length", "2")
	if r.Method != http.MethodHead {
		w.Write([]byte("{}"))
	}
	return true
}

func otherBytes(w http.ResponseWriter, _ *http.Request, data []byte) bool {
	w.Write(bytes.Repeat([]byte{7}, len(data)))
	return true
}

// cut serves the first half and breaks the connection; it does so at every try.
func cut(w http.ResponseWriter, r *http.Request, data []byte) bool {
	if r.Header.Get("Range") != "" {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	w.Write(data[:len(data)/2])
	panic(http.ErrAbortHandler)
}

// TestPullResumes checks that an interrupted download resumes where it stopped.
func TestPullResumes(t *testing.T) {
	s := open(t)
	reg := newFakeRegistry(t, big(t, 4<<20))
	reg.set(func() { reg.blob = cut })
	if _, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{}); !errors.Is(err, images.ErrInterrupted) {
		t.Fatal(err)
	}
	reg.set(func() { reg.blob, reg.ranges = nil, nil })
	if _, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{}); err != nil {
		t.Fatal(err)
	}
	if len(reg.ranges) == 0 {
		t.Error("the second pull began from the start")
	}
}

// TestPullStalls checks that a download that stalls is given up, and resumes at the next try.
func TestPullStalls(t *testing.T) {
	s := openAt(t, images.Config{Root: t.TempDir(), StallTimeout: 500 * time.Millisecond})
	reg := newFakeRegistry(t, big(t, 1<<20))
	hold := make(chan struct{})
	t.Cleanup(func() { close(hold) })
	reg.set(func() {
		reg.blob = func(w http.ResponseWriter, _ *http.Request, data []byte) bool {
			w.Header().Set("Content-Length", strconv.Itoa(len(data)))
			w.Write(data[:len(data)/2])
			w.(http.Flusher).Flush()
			<-hold
			return true
		}
	})
	_, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{})
	if !errors.Is(err, images.ErrInterrupted) || !strings.Contains(err.Error(), "no data received for 500ms") {
		t.Error(err)
	}

	// Only this store can resume the download, and a busy host must not look like another stall.
	s.SetStallTimeout(time.Minute)
	reg.set(func() { reg.blob = nil })
	if _, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{}); err != nil {
		t.Error(err)
	}
}

// TestPullAgain checks that a pull of what is here asks the registry for the name, and for no content.
func TestPullAgain(t *testing.T) {
	s := open(t)
	reg := newFakeRegistry(t, big(t, 1<<20))
	first, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{})
	if err != nil {
		t.Fatal(err)
	}
	reg.set(func() { clear(reg.gets) })
	again, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{})
	if err != nil || again.ID != first.ID || len(reg.gets) != 0 {
		t.Errorf("%v, %v, downloads %v", again, err, reg.gets)
	}
	// Another tag of the same only adds a name.
	other := strings.TrimSuffix(reg.ref(), ":1") + ":2"
	again, err = s.Pull(t.Context(), other, images.PullOptions{})
	if err != nil || len(again.Tags) != 2 || len(reg.gets) != 0 {
		t.Errorf("%v, %v, downloads %v", again, err, reg.gets)
	}
}

// TestPullCancelled checks that a pull with no remaining waiters is cancelled, and releases what it held.
func TestPullCancelled(t *testing.T) {
	s := open(t)
	reg := newFakeRegistry(t, big(t, 1<<20))
	asked, hold := make(chan struct{}, 8), make(chan struct{})
	t.Cleanup(func() { close(hold) })
	reg.set(func() {
		reg.blob = func(_ http.ResponseWriter, r *http.Request, _ []byte) bool {
			asked <- struct{}{}
			select {
			case <-hold:
			case <-r.Context().Done():
			}
			return true
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := s.Pull(ctx, reg.ref(), images.PullOptions{})
		done <- err
	}()
	<-asked
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	reg.set(func() { reg.blob = nil })
	if _, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{}); err != nil {
		t.Error(err)
	}
}

func TestUnreachable(t *testing.T) {
	s := open(t)
	for _, ref := range []string{"127.0.0.1:1/x:1", "no-such-host.invalid/x:1"} {
		_, err := s.Pull(t.Context(), ref, images.PullOptions{})
		if !errors.Is(err, images.ErrUnreachable) {
			t.Errorf("%s: %v", ref, err)
		}
		t.Log(err)
	}
}

// TestMain lets the test binary be the process that is killed.
func TestMain(m *testing.M) {
	if root := os.Getenv("PROA_TEST_PULL_ROOT"); root != "" {
		pullForever(root, os.Getenv("PROA_TEST_PULL_REF"))
		return
	}
	os.Exit(m.Run())
}

func pullForever(root, ref string) {
	s, err := images.Open(context.Background(), images.Config{Root: root, Cache: layercache.Setting{Selected: os.Getenv(layercache.Env)}, NoSync: true})
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	if _, err := s.Pull(context.Background(), ref, images.PullOptions{}); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println("pulled")
}

// TestKilledPull checks that a kill in the middle of a pull leaves nothing visible, and all of it is collected after the next
// start.
func TestKilledPull(t *testing.T) {
	root, h := t.TempDir(), newHost(t)
	testKilledPull(t, images.Config{Root: root}, root+"/snapshots/snapshots/*/new/big")
	testKilledPull(t, images.Config{Root: t.TempDir(), Cache: h.setting}, h.cache.Dir()+"/tmp/*/fs/big")
}

func testKilledPull(t *testing.T, config images.Config, unfinished string) {
	root := config.Root
	img := big(t, 4<<20)
	reg := newFakeRegistry(t, img)
	half := make(chan struct{})
	hold := make(chan struct{})
	t.Cleanup(func() { close(hold) })
	reg.set(func() {
		reg.blob = func(w http.ResponseWriter, _ *http.Request, data []byte) bool {
			if len(data) < 1<<20 {
				return false
			}
			w.Header().Set("Content-Length", strconv.Itoa(len(data)))
			w.Write(data[:len(data)/2])
			w.(http.Flusher).Flush()
			close(half)
			<-hold
			return true
		}
	})
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), "PROA_TEST_PULL_ROOT="+root, "PROA_TEST_PULL_REF="+reg.ref(), layercache.Env+"="+config.Cache.Selected)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill() })
	<-half
	// The first layer is unpacked, the second half there: the moment to be killed.
	await(t, func() bool {
		found, _ := filepath.Glob(filepath.Join(root, "snapshots/snapshots/*/fs/small"))
		partial, _ := filepath.Glob(unfinished)
		return len(found) == 1 && len(partial) == 1
	}, func() string { return "the pull did not come this far: " + out.String() })
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	cmd.Wait()

	s := openAt(t, config)
	checkEmpty(t, s)
	await(t, func() bool {
		left, _ := filepath.Glob(unfinished)
		return len(left) == 0
	}, func() string { return "the unfinished layer stays" })
	reg.set(func() { reg.blob = nil })
	got, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{})
	if err != nil || got.ID != img.ID() {
		t.Errorf("pull after the kill: %+v, %v", got, err)
	}
}

// TestDiskFull checks that a disk that is too small fails a pull with its reason, and is as empty after it as before; a smaller
// image still fits.
func TestDiskFull(t *testing.T) {
	hosttest.NeedRoot(t)
	testDiskFull(t, t.TempDir(), layercache.Setting{})
	dir := t.TempDir()
	testDiskFull(t, dir, layercache.Setting{Selected: dir})
}

func testDiskFull(t *testing.T, dir string, cache layercache.Setting) {
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=12m"); err != nil {
		t.Fatal("this test needs root: ", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	s := openAt(t, images.Config{Root: filepath.Join(dir, "images"), Cache: cache})
	// The registry's blob fits but not the unpacked layer; then not even the blob.
	for _, size := range []int{8 << 20, 32 << 20} {
		reg := newFakeRegistry(t, big(t, size))
		_, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{})
		if !errors.Is(err, images.ErrDiskFull) || !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%d bytes: %v", size, err)
		}
		t.Log(err)
		checkEmpty(t, s)
		var archive bytes.Buffer
		if err := reg.image.WriteDockerArchive(&archive, "big:1"); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Import(t.Context(), &archive, images.ImportOptions{}); !errors.Is(err, images.ErrDiskFull) {
			t.Errorf("import of %d bytes: %v", size, err)
		}
		checkEmpty(t, s)
	}
	small := newFakeRegistry(t, big(t, 1<<20))
	if _, err := s.Pull(t.Context(), small.ref(), images.PullOptions{}); err != nil {
		t.Errorf("a small image afterwards: %v", err)
	}
}

func TestNoImageTakesTheNodesReserve(t *testing.T) {
	hosttest.NeedRoot(t)
	dir := t.TempDir()
	must(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=64m"))
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	s := openAt(t, images.Config{Root: filepath.Join(dir, "images")})
	reserve := func(bytes int64) {
		s.SetReserve(func() diskspace.Reserve { return diskspace.Reserve{Dir: dir, Bytes: bytes} })
	}

	reserve(48 << 20)
	var reg *fakeRegistry
	for _, size := range []int{14 << 20, 8 << 20} { // not even the blob fits; then only the blob
		reg = newFakeRegistry(t, big(t, size))
		var archive bytes.Buffer
		must(t, reg.image.WriteDockerArchive(&archive, "big:1"))
		_, pullErr := s.Pull(t.Context(), reg.ref(), images.PullOptions{})
		_, importErr := s.Import(t.Context(), &archive, images.ImportOptions{})
		for _, err := range []error{pullErr, importErr} {
			if !errors.Is(err, images.ErrDiskFull) || !strings.Contains(err.Error(), "evicted") {
				t.Errorf("%d bytes: got %v, want ErrDiskFull with the reason", size, err)
			}
		}
		checkEmpty(t, s)
	}

	reserve(1 << 30)
	if _, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{}); err != nil {
		t.Errorf("a node that is under pressure already: %v", err)
	}
}

// TestCloseStopsAllGoroutines checks that Close waits for every goroutine that the store started.
func TestCloseStopsAllGoroutines(t *testing.T) {
	hosttest.NeedRoot(t)
	before := goleak.IgnoreCurrent()
	s, err := images.Open(t.Context(), images.Config{Root: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	reg := newFakeRegistry(t, big(t, 1<<20))
	reg.set(func() { reg.blob = cut })
	if _, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{}); !errors.Is(err, images.ErrInterrupted) {
		t.Error(err)
	}
	reg.set(func() { reg.blob = nil })
	if _, err := s.Pull(t.Context(), reg.ref(), images.PullOptions{}); err != nil {
		t.Error(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	reg.Close()
	// containerd's collector leaves this one when it is interrupted.
	library := goleak.IgnoreAnyFunction("github.com/containerd/containerd/v2/core/metadata.(*DB).getMarked.func1.1")
	goleak.VerifyNone(t, before, library)
}

func TestOneProcessAtATime(t *testing.T) {
	root := t.TempDir()
	openAt(t, images.Config{Root: root})
	if _, err := images.Open(t.Context(), images.Config{Root: root}); !errors.Is(err, images.ErrInUse) {
		t.Errorf("second Open: %v", err)
	}
}
