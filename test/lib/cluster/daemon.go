package cluster

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// scriptTimeout ends a script of Run that hangs. One script may start five clusters in turn, on a busy host.
const scriptTimeout = 15 * time.Minute

// Quote quotes text as one word of a shell.
func Quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// Run runs a script as root, and returns its output.
func (h *Host) Run(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*scriptTimeout)
	defer cancel()
	var out bytes.Buffer
	cmd, err := h.Start(ctx, fmt.Sprintf("timeout %.0f sh -ec %s", scriptTimeout.Seconds(), Quote(script)), &out)
	if err == nil {
		err = cmd.Wait()
	}
	return out.String(), err
}

// RunAsUser is like Run for the unprivileged user of a laptop.
func (h *Host) RunAsUser(script string) (string, error) { return h.Run(AsUser(script)) }

// AsUser returns the command with which root runs a script as the unprivileged user of a laptop.
func AsUser(script string) string {
	return "HOME=~reader setpriv --reuid reader --regid reader --init-groups sh -ec " + Quote(script)
}

// SetUp is like Run, but includes the output in the error.
func (h *Host) SetUp(script string) error {
	if out, err := h.Run(script); err != nil {
		return fmt.Errorf("set up %s: %w\n%s", h.Name, err, out)
	}
	return nil
}

// MakeEtcPrivate lets scripts change the /etc of a host that is on, as a laptop's can.
func (h *Host) MakeEtcPrivate() error { return h.SetUp(privateEtc) }

// privateEtc lets a script change /etc, and configures podman for a host without systemd.
const privateEtc = `
mkdir -p /run/etc/upper /run/etc/work; mkdir -m 1777 /var/tmp
mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work /etc
mkdir -p /etc/proa /etc/containers
printf '[storage]\ndriver="overlay"\ngraphroot="/var/containers"\nrunroot="/run/containers"\n' >/etc/containers/storage.conf
printf '[engine]\ncgroup_manager="cgroupfs"\nevents_logger="file"\nlock_type="file"\nruntime="runc"\n' >/etc/containers/containers.conf
printf '[containers]\ndefault_ulimits=["nofile=16384:16384", "nproc=4096:4096"]\n' >>/etc/containers/containers.conf
`

// AddLaptop returns a running host with the user "reader", who owns the working directory, and with a copy of the build
// that has binary.
func (l *Lab) AddLaptop(binary string) (*Host, error) {
	h, err := l.AddHost("laptop", filepath.Join(l.dir, "build", "proa"))
	if err == nil {
		err = h.PowerOn()
	}
	if err != nil {
		return nil, err
	}
	return h, h.SetUp(privateEtc + `useradd --create-home --home-dir /var/reader reader; chown reader .
mkdir ../build; cd ` + Quote(filepath.Dir(binary)) + `; cp proa proa-keeper pause gateway-api.yaml "$OLDPWD/../build"`)
}

// Daemon is Docker or podman on a host that shares neither its loopback nor its /var, which has the users' homes, with a
// laptop. That is how the VM of a desktop product looks to a client. Only the working directory is shared.
type Daemon struct {
	*Host
	driver string
	// Exports is a line of shell that selects the daemon and the driver.
	Exports string
}

var daemonCommands = map[string]string{
	"docker": `echo {} >/run/daemon.json; dockerd --config-file /run/daemon.json --data-root /var/docker --tls=false --host "$DOCKER_HOST"`,
	"podman": `env -u CONTAINER_HOST podman system service --time 0 "$CONTAINER_HOST"`,
}

// AddDaemon starts "docker" or "podman" on a new host, and loads proa's image. build is the directory with the
// results of `make bin/proa-image.tar` and `hack/setup.sh dockerd`.
func (l *Lab) AddDaemon(driver, build string, laptop *Host) (*Daemon, error) {
	h, err := l.AddHost("vm", "/bin/false")
	if err == nil {
		err = h.PowerOn()
	}
	if err != nil {
		return nil, err
	}
	d := &Daemon{h, driver, fmt.Sprintf("export DOCKER_HOST=tcp://%s:2375 CONTAINER_HOST=tcp://%[1]s:2375 PROA_DRIVER=%s\n", h.Addr, driver)}
	return d, h.SetUp(privateEtc + d.Exports + fmt.Sprintf(`cd %s
ln -s "$PWD"/docker/usr/*bin/* %s/bin; cp docker/usr/bin/docker %s/bin
%s >/var/log/daemon 2>&1 &
curl --silent --retry 100 --retry-delay 1 --retry-connrefused http://%s:2375/_ping || cat /var/log/daemon
%s load --input proa-image.tar`, Quote(build), h.dir(), laptop.dir(), daemonCommands[driver], h.Addr, driver))
}

// RemoveContainers must be called before the Lab is closed, which would leave their cgroups behind.
func (d *Daemon) RemoveContainers() {
	_, _ = d.Run(d.Exports + fmt.Sprintf("%s ps --all --quiet | xargs -r %[1]s rm --force", d.driver)) // some remove themselves meanwhile
}
