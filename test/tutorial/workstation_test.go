package tutorial

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/test/cluster"
)

// workstation is a host with an unprivileged user, and with a local mirror in place of Docker Hub.
type workstation struct {
	*testing.T
	lab     *cluster.Lab
	host    *cluster.Host
	driver  string
	exports string // the user's export commands so far
}

// setUp is formatted with the host's address, the name of Traefik's image, and the command that loads the base image.
const setUp = `
echo 'registries: {docker.io: {mirrors: ["http://%[1]s:5999"], mirrorOnly: true}}' >/etc/proa/registries.yaml
echo '{version: 0.1, storage: {filesystem: {rootdirectory: /var/mirror}}, http: {addr: "%[1]s:5999"}}' >/etc/mirror.yaml
docker-registry serve /etc/mirror.yaml >/var/log/mirror 2>&1 &
curl --silent --retry 20 --retry-connrefused http://%[1]s:5999/v2/
podman load --input traefik.tar
podman push --tls-verify=false docker.io/%[2]s %[1]s:5999/%[2]s
podman rmi docker.io/%[2]s
%[3]s load --input nginx.tar
rm *.tar
`

func newWorkstation(t *testing.T, traefik, driver string) *workstation {
	t.Helper()
	w := &workstation{T: t, driver: driver}
	binary, err := cluster.Binary()
	w.check(err)
	dir, err := os.MkdirTemp("", "proa-tutorial-") // only root may enter t.TempDir
	w.check(err)
	w.lab, err = cluster.NewLab(dir)
	w.check(err)
	t.Cleanup(func() {
		w.check(w.lab.Close())
		w.check(os.Remove(dir))
	})
	w.host, err = w.lab.AddLaptop(binary)
	w.check(err)
	t.Cleanup(func() { _, _ = w.host.Run("proa down --name dev --purge") }) // after a failure, for its cgroups
	builder := "podman"
	if driver != "host" {
		daemon, err := w.lab.AddDaemon(driver, filepath.Dir(binary), w.host)
		w.check(err)
		t.Cleanup(daemon.RemoveContainers)
		w.exports, builder = daemon.Exports, daemon.Exports+driver
		// macOS and Windows let users listen on port 80. test/driver covers Linux's default.
		w.check(w.host.SetUp("echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start"))
	}
	w.check(w.host.SetUp(fmt.Sprintf(setUp, w.host.Addr, w.saveImages(traefik), builder)))
	return w
}

// saveImages writes archives that are built from the local nginx and Traefik, and returns the name of the latter.
func (w *workstation) saveImages(traefik string) string {
	manifest, err := os.ReadFile("../../internal/controlplane/addons/ingress.yaml")
	w.check(err)
	name := string(regexp.MustCompile(`library/traefik:\S+`).Find(manifest))
	layer, err := imagetest.Programs(traefik, "/bin/true") // for the dynamic loader, which ldd omits for a binary without libraries
	w.check(err)
	controller, err := imagetest.Build(imagetest.Image{Layers: []imagetest.Layer{layer}, Config: ocispec.ImageConfig{Entrypoint: []string{traefik}}, Plain: true})
	w.check(err)
	nginx, err := imagetest.Nginx()
	w.check(err)
	for tag, image := range map[string]*imagetest.Built{name: controller, "library/nginx:1.29": nginx} {
		var archive bytes.Buffer
		w.check(image.WriteDockerArchive(&archive, "docker.io/"+tag))
		repository, _, _ := strings.Cut(filepath.Base(tag), ":")
		w.save(repository+".tar", archive.Bytes())
	}
	return name
}

func (w *workstation) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *workstation) save(name string, content []byte) {
	w.check(os.WriteFile(w.lab.Path(filepath.Join(w.lab.Shared(), name)), content, 0o644))
}

// enter runs a command as the user, with the changes that the page prescribes for a container and for Docker. Without a
// daemon, podman runs as root, as Docker's daemon does.
func (w *workstation) enter(command string) (string, error) {
	switch program, rest, _ := strings.Cut(command, " "); {
	case program == "export":
		w.exports += command + "\n"
	case w.driver == "host" && (program == "sudo" || program == "podman"):
		return w.host.Run("SUDO_UID=$(id -u reader) " + command)
	case program == "sudo":
		command = rest
	case program == "podman" && w.driver == "docker":
		command = "docker " + strings.ReplaceAll(rest, "--tls-verify=false", "")
	}
	return w.host.RunAsUser(w.exports + command)
}
