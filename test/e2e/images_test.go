package e2e

import (
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
)

// testImages returns the images that the tests pull, keyed by their docker.io names.
func testImages() (map[string]*imagetest.Built, error) {
	all := map[string]*imagetest.Built{}
	for name, build := range map[string]func() (*imagetest.Built, error){
		"library/busybox:1.28": imagetest.Busybox, "library/busybox:1.36": imagetest.Busybox, "library/nginx:1.14.2": imagetest.Nginx, "library/tools:1": tools, "library/says:1": says,
	} {
		img, err := build()
		if err != nil {
			return nil, err
		}
		all[name] = img
	}
	return all, nil
}

// tools returns busybox with extra tools for inspecting a container from the inside. Its processes run as the user
// "app", a member of the group "extra". suid is a setuid-root id(1).
func tools() (*imagetest.Built, error) {
	base, err := imagetest.BusyboxLayer()
	if err != nil {
		return nil, err
	}
	programs, err := imagetest.Programs("/usr/bin/ipcs", "/usr/bin/ipcmk", "/usr/bin/unshare")
	if err != nil {
		return nil, err
	}
	suid, err := imagetest.Programs("/usr/bin/id")
	if err != nil {
		return nil, err
	}
	suid[0].Path, suid[0].Mode = "bin/suid", 0o4755
	users := imagetest.Layer{
		{Path: "etc/passwd", Body: []byte("root:x:0:0:root:/root:/bin/sh\napp:x:1000:1000::/home/app:/bin/sh\n")},
		{Path: "etc/group", Body: []byte("root:x:0:\napp:x:1000:\nextra:x:50000:app\n")},
	}
	return imagetest.Build(imagetest.Image{Layers: []imagetest.Layer{base, programs, suid, users}, Config: ocispec.ImageConfig{
		Cmd: []string{"sleep", "1000"}, User: "app", StopSignal: "SIGUSR1",
		Env: []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
	}})
}

// says returns an image that sets an entrypoint, arguments, environment variables and a working directory.
func says() (*imagetest.Built, error) {
	base, err := imagetest.BusyboxLayer()
	if err != nil {
		return nil, err
	}
	return imagetest.Build(imagetest.Image{Layers: []imagetest.Layer{base}, Config: ocispec.ImageConfig{
		Entrypoint: []string{"echo", "entrypoint"}, Cmd: []string{"cmd"}, WorkingDir: "/home",
		Env: []string{"PATH=/bin", "FROM=image", "KEPT=image"},
	}})
}
