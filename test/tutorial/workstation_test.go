package tutorial

import (
	"bytes"
	"context"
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
	exports string // the user's export commands so far
}

// setUp is formatted with the directory of the build and the name of Traefik's image.
const setUp = `
mkdir -p /run/etc/upper /run/etc/work /var/tmp
mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work /etc
useradd --create-home --home-dir /var/reader reader
chown reader .
mkdir ../build; (cd %s; cp proa proa-keeper pause gateway-api.yaml "$OLDPWD/../build")

mkdir -p /etc/proa /etc/containers
echo 'registries: {docker.io: {mirrors: ["http://127.0.0.1:5999"], mirrorOnly: true}}' >/etc/proa/registries.yaml
printf '[storage]\ndriver="vfs"\ngraphroot="/var/containers"\nrunroot="/run/containers"\n' >/etc/containers/storage.conf
printf '[engine]\ncgroup_manager="cgroupfs"\nevents_logger="none"\nlock_type="file"\n' >/etc/containers/containers.conf
echo '{version: 0.1, storage: {filesystem: {rootdirectory: /var/mirror}}, http: {addr: "127.0.0.1:5999"}}' >/etc/mirror.yaml
docker-registry serve /etc/mirror.yaml >/var/log/mirror 2>&1 &
curl --silent --retry 20 --retry-connrefused http://127.0.0.1:5999/v2/
for archive in *.tar; do podman load --input $archive; rm $archive; done
podman push --tls-verify=false docker.io/%[2]s 127.0.0.1:5999/%[2]s
podman rmi docker.io/%[2]s
`

func newWorkstation(t *testing.T, traefik string) *workstation {
	t.Helper()
	w := &workstation{T: t}
	binary, err := cluster.Binary()
	w.check(err)
	dir, err := os.MkdirTemp("", "proa-tutorial-") // only root may enter t.TempDir
	w.check(err)
	w.lab, err = cluster.NewLab(dir)
	w.check(err)
	t.Cleanup(func() {
		_, _ = w.asRoot("proa down --name dev --purge") // after a failure, for its cgroups
		w.check(w.lab.Close())
		w.check(os.Remove(dir))
	})
	w.host, err = w.lab.AddHost("laptop", filepath.Join(dir, "build", "proa"))
	w.check(err)
	w.check(w.host.PowerOn())
	if out, err := w.asRoot(fmt.Sprintf(setUp, filepath.Dir(binary), w.saveImages(traefik))); err != nil {
		t.Fatalf("set up the host: %v\n%s", err, out)
	}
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
		w.save(image.Config.Digest.Encoded()+".tar", archive.Bytes())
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

// enter runs a command as the user. podman runs as root, as Docker's daemon does.
func (w *workstation) enter(command string) (string, error) {
	switch program, _, _ := strings.Cut(command, " "); program {
	case "sudo", "podman":
		return w.asRoot("SUDO_UID=$(id -u reader) " + command)
	case "export":
		w.exports += command + "\n"
	}
	return w.asRoot("HOME=~reader setpriv --reuid reader --regid reader --init-groups sh -c " + quote(w.exports+command))
}

func (w *workstation) asRoot(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	var out bytes.Buffer
	cmd, err := w.host.Start(ctx, fmt.Sprintf("timeout %.0f sh -ec %s", patience.Seconds(), quote(script)), &out)
	if err == nil {
		err = cmd.Wait()
	}
	return out.String(), err
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
