package assets

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Node is the upstream node that comparepods runs, and the images of its pods.
type Node struct {
	Kubelet string
	Runtime string // directory of containerd, its shim, runc and CoreDNS
	Images  string // OCI layout
}

// referenceTags leave out what the comparison does not use.
const referenceTags = "kustomize_disable_go_plugin_support,fieldsv1string,netgo,osusergo,seccomp,no_btrfs,no_devmapper,no_zfs,no_rdt,nri_no_wasm,runc_nocriu,urfave_cli_no_docs"

// referenceLink links statically, as runc's releases and the keeper are. A seccomp profile can allow only the system calls
// that libseccomp knows, so both sides need the build host's version when they run on another host.
const referenceLink = "-s -w -extldflags -static"

// MakeNode builds what is missing. The paths change whenever the sources do.
func MakeNode(ctx context.Context, c Config) (Node, error) {
	b, unlock, err := newBuilder(ctx, c)
	if err != nil {
		return Node{}, err
	}
	defer unlock()
	reference, probe := filepath.Join(b.Module, "comparepods", "reference"), filepath.Join(b.Module, "comparepods", "probe")
	referenceSource, err1 := readTree(reference)
	probeSource, err2 := readTree(probe)
	dir := filepath.Join(b.cache, "kubelet")
	if err := errors.Join(err1, err2, os.MkdirAll(dir, 0o755)); err != nil {
		return Node{}, err
	}
	n := Node{
		Kubelet: filepath.Join(dir, "kubelet"),
		Runtime: filepath.Join(b.Cache, "runtime-"+digest(referenceSource+referenceTags+referenceLink)),
		Images:  filepath.Join(dir, "images-"+digest(probeSource+fmt.Sprint(probeImages("")))),
	}
	if err := b.build(ctx, n.Kubelet, "k8s.io/kubernetes/cmd/kubelet"); err != nil {
		return n, err
	}
	err = once(ctx, n.Runtime, func(ctx context.Context, out string) error {
		return b.runWithCgo(ctx, "containerd, runc and CoreDNS (some minutes, once)",
			"-C", reference, "build", "-tags", referenceTags, "-ldflags", referenceLink, "-o", out+"/", "tool", "./coredns")
	})
	if err != nil {
		return n, err
	}
	return n, once(ctx, n.Images, b.makeProbeImages)
}

// runWithCgo runs the go command for binaries that contain C code.
func (b *builder) runWithCgo(ctx context.Context, what string, args ...string) error {
	return b.run(ctx, what, "env", append([]string{"CGO_ENABLED=1", "go"}, args...)...)
}

// readTree returns the concatenated contents of the files below dir.
func readTree(dir string) (string, error) {
	var all strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		all.Write(data)
		return err
	})
	return all.String(), err
}

type probeImage struct {
	name   string
	files  []file
	config v1.Config
}

// probeImages returns the images of comparepods, made of the binaries in dir.
func probeImages(dir string) []probeImage {
	bare := []file{{path: "probe", mode: 0o755, from: filepath.Join(dir, "probe")}}
	full := append([]file{
		{path: "etc/"}, {path: "tmp/", mode: 0o1777}, {path: "bin/"}, {path: "bin/in-path", link: "/probe"},
		{path: "etc/passwd", mode: 0o644, body: "root:x:0:0::/root:/bin/sh\napp:x:1000:1001::/home/app:/bin/sh\nhomeless:x:1002:1002:::\n"},
		{path: "etc/group", mode: 0o644, body: "root:x:0:\nwheel:x:10:root\napp:x:1001:\nstaff:x:50:app\naudio:x:63:app,homeless\n"},
		{path: "run/"}, {path: "var/"}, {path: "var/run", link: "/run"},
		{path: "data/", mode: 0o750}, {path: "data/seed", mode: 0o640, body: "from the image\n"}, {path: "link", link: "v/target"},
		{path: "not-executable", mode: 0o644, body: "text\n"}, {path: "no-format", mode: 0o755, body: "text\n"},
		{path: "no-interpreter", mode: 0o755, body: "#!/bin/missing\n"},
	}, bare...)
	path := []string{defaultPath}
	return []probeImage{
		{"pause:1", []file{{path: "pause", mode: 0o755, from: filepath.Join(dir, "pause")}}, v1.Config{Entrypoint: []string{"/pause"}, User: "65535:65535", Env: path}},
		{"probe:1", full, v1.Config{Env: path}},
		{"probe:2", full, v1.Config{Env: []string{defaultPath, "VERSION=2"}}},
		{"bare:1", bare, v1.Config{}},
		{"named-user:1", full, v1.Config{Env: path, User: "app"}},
		{"named-group:1", full, v1.Config{Env: path, User: "app:staff"}},
		{"numeric-user:1", full, v1.Config{Env: path, User: "1000:7"}},
		{"unknown-user:1", full, v1.Config{Env: path, User: "nobody-here"}},
		{"configured:1", full, v1.Config{
			Entrypoint: []string{"/probe", "/image", "report"}, Cmd: []string{"# from the image", "idle"}, WorkingDir: "/work/dir", StopSignal: "SIGUSR1",
			Env: []string{"PATH=/bin", "HOME=/image-home", "A=image", "B=$(A)", "A=twice", "EMPTY=", "HOSTNAME=image", "TERM=image"},
		}},
		{"volumes:1", full, v1.Config{Env: path, Volumes: map[string]struct{}{"/data": {}, "/v/declared": {}, "/v/covered": {}}}},
		{"pulled-once:1", bare, v1.Config{}},
		{"pulled-always:latest", bare, v1.Config{}},
		{"never-pulled:1", bare, v1.Config{}},
		{"content:1", []file{{path: "dir/"}, {path: "dir/file", mode: 0o644, body: "in a volume\n"}}, v1.Config{}},
	}
}

func (b *builder) makeProbeImages(ctx context.Context, out string) error {
	dir, err := os.MkdirTemp("", "probe")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	err = errors.Join(
		b.runWithCgo(ctx, "the probe", "build", "-ldflags", "-s -w -linkmode external -extldflags -static", "-o", filepath.Join(dir, "probe"), "./comparepods/probe"),
		b.run(ctx, "pause", "gcc", "-Os", "-static", "-s", "-o", filepath.Join(dir, "pause"), filepath.Join(b.source, "build/pause/linux/pause.c")))
	if err != nil {
		return err
	}
	index, err := layout.Write(out, empty.Index)
	if err != nil {
		return err
	}
	for _, p := range probeImages(dir) {
		image, err := p.build()
		if err == nil {
			err = index.AppendImage(image, layout.WithAnnotations(map[string]string{"io.containerd.image.name": "registry.test/" + p.name}))
		}
		if err != nil {
			return fmt.Errorf("image %s: %w", p.name, err)
		}
	}
	return nil
}

func (p probeImage) build() (v1.Image, error) {
	p.config.Labels = map[string]string{"org.opencontainers.image.title": p.name} // every name is a distinct image
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err := mutate.ConfigFile(base, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, Config: p.config, RootFS: v1.RootFS{Type: "layers"}})
	if err != nil {
		return nil, err
	}
	top, err := layer(p.files)
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(image, top)
}
