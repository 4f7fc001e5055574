// Package cluster runs real clusters: the built bin/proa, in a temporary data directory and on free ports. Its functions
// return errors, for benchmarks and other programs. Tests get their clusters and hosts from package harness.
//
// A second node of a cluster runs on the same host in a dedicated network namespace, a Machine:
//
//	machine, err := cluster.NewMachine("second") // and machine.Remove() after all
//	second, err := cluster.New(dir)
//	second.Machine = machine
//	err = second.Join(ctx, first, "second")     // returns when the node is Ready
//	err = second.Down(ctx, true)
//
// Tests of what an operator does to several hosts use a Lab instead, whose Hosts can be powered off and erased.
package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/identity"
	"github.com/proa-project/proa/internal/node/cgroup"
	"github.com/proa-project/proa/internal/sys/checkout"
	"github.com/proa-project/proa/internal/sys/porttest"
)

// Cluster is a dedicated proa instance for a test.
type Cluster struct {
	Binary string // bin/proa
	Data   string
	Port   int
	Args   []string // more flags of `proa up`
	// Env has more variables for its commands, and so for its server.
	Env []string
	// Manifests is the static pod directory, used instead of the host's.
	Manifests string
	// Machine is where the cluster runs; nil means the host itself.
	Machine *Machine
	// ImageCache is the directory of the image cache, or "" for none. Tests never use the host's.
	ImageCache string
}

// HostsPaths is the flag for a cluster whose pods share files with the test, although it may not be the host's first.
const HostsPaths = "--private-host-paths=false"

// New chooses a data directory under dir and a free port. It starts nothing.
func New(dir string) (*Cluster, error) {
	binary, err := Binary()
	if err != nil {
		return nil, err
	}
	port, err := porttest.FreePort()
	if err != nil {
		return nil, err
	}
	c := &Cluster{Binary: binary, Data: filepath.Join(dir, "data"), Port: port, Manifests: filepath.Join(dir, "manifests")}
	c.ImageCache = filepath.Join(dir, "image-cache")
	c.Args = []string{"--pod-manifest-path", c.Manifests}
	return c, os.MkdirAll(c.Manifests, 0o755)
}

// Binary returns the path of the proa to test: $PROA_BIN, or bin/proa.
func Binary() (string, error) {
	if os.Geteuid() != 0 {
		return "", fmt.Errorf("starting a cluster requires root: run with sudo")
	}
	binary := os.Getenv("PROA_BIN")
	if binary == "" {
		root, err := checkout.Root()
		if err != nil {
			return "", err
		}
		binary = filepath.Join(root, "bin", "proa")
	}
	if _, err := os.Stat(binary); err != nil {
		return "", fmt.Errorf("%w; run `make build` first", err)
	}
	return filepath.Abs(binary)
}

// PodsCgroup returns the cgroup of all pods of the running cluster.
func (c *Cluster) PodsCgroup() string { return cgroup.BaseOf("/sys/fs/cgroup", "/proa-"+c.ID()) }

// ID returns the cluster ID, which is part of the names of all its kernel objects.
func (c *Cluster) ID() string {
	l, err := layout.For(c.Data)
	if err != nil {
		return ""
	}
	return l.ID
}

// Proa runs a command of the binary against this cluster and returns its combined output.
func (c *Cluster) Proa(ctx context.Context, args ...string) (string, error) {
	if args[0] == "up" { // systemd would restart the servers that tests kill, and start leftovers at boot
		args = append(slices.Clip(args), "--service=false")
	}
	return c.command(ctx, nil, append(args, "--data-dir", c.Data)...)
}

// Kubectl runs the kubectl that is built in.
func (c *Cluster) Kubectl(ctx context.Context, args ...string) (string, error) {
	return c.command(ctx, nil, append([]string{"kubectl", "--data-dir=" + c.Data}, args...)...)
}

// KubectlCommand is like Kubectl, but leaves the streams and the start to the caller.
func (c *Cluster) KubectlCommand(ctx context.Context, namespace string, args ...string) *exec.Cmd {
	return c.Machine.Command(ctx, KubectlOf(c.Binary), append([]string{"kubectl", "--data-dir=" + c.Data, "-n", namespace}, args...)...)
}

// Apply runs `kubectl apply` on a manifest.
func (c *Cluster) Apply(ctx context.Context, manifest string) (string, error) {
	return c.command(ctx, []byte(manifest), "kubectl", "--data-dir="+c.Data, "apply", "-f", "-")
}

func (c *Cluster) command(ctx context.Context, stdin []byte, args ...string) (string, error) {
	binary := c.Binary
	if args[0] == "kubectl" {
		binary = KubectlOf(binary)
	}
	cmd := c.Machine.Command(ctx, binary, args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(c.Data, "kubeconfig"), "PROA_IMAGE_CACHE="+cmp.Or(c.ImageCache, "off"))
	cmd.Env = append(cmd.Env, c.Env...)
	cmd.Stdin = bytes.NewReader(stdin)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("proa %s: %w\n%s", strings.Join(args, " "), err, out.String())
	}
	return out.String(), nil
}

// UseMirror makes the cluster pull the images of docker.io only from a registry that serves plain HTTP at host.
func (c *Cluster) UseMirror(host string) error {
	config := fmt.Sprintf("registries:\n  docker.io:\n    mirrors: [\"http://%s\"]\n    mirrorOnly: true\n", host)
	return errors.Join(os.MkdirAll(c.Data, 0o700), os.WriteFile(filepath.Join(c.Data, "registries.yaml"), []byte(config), 0o600))
}

// EvictForMemory holds flags that limit eviction to memory pressure, so that pods survive a nearly full disk.
var EvictForMemory = []string{"--eviction-hard", "memory.available<100Mi"}

// flags returns Args, plus EvictForMemory unless the node has custom settings.
func (c *Cluster) flags() []string {
	if _, err := os.Stat(filepath.Join(c.Data, "kubelet.yaml")); err == nil {
		return c.Args
	}
	return slices.Concat(EvictForMemory, c.Args)
}

// Up starts the cluster, or the node that has joined one, and returns when its
// node is Ready.
func (c *Cluster) Up(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // `proa up` has no limit of its own
	defer cancel()
	args := append([]string{"up"}, c.flags()...)
	if c.Machine == nil {
		args = append(args, "--api-port", fmt.Sprint(c.Port))
	}
	if _, err := c.Proa(ctx, args...); err != nil {
		return fmt.Errorf("%w\n%s", err, c.LogTail("proa.log", 30))
	}
	return nil
}

// Join joins this node to server's cluster with the command that `proa token create` prints, and waits until it is
// Ready. It needs a Machine, through whose link it reaches the server.
func (c *Cluster) Join(ctx context.Context, server *Cluster, node string) error {
	return c.join(ctx, server, node, "--server")
}

// JoinAsServer is like Join, but joins as an additional server.
func (c *Cluster) JoinAsServer(ctx context.Context, server *Cluster, node string) error {
	c.Port = server.Port
	return c.join(ctx, server, node, "--server", "--url")
}

func (c *Cluster) join(ctx context.Context, server *Cluster, node string, url ...string) error {
	at := c.Machine.Host // the host itself, or the gateway to another Machine
	if server.Machine != nil {
		at = server.Machine.Own
	}
	printed, err := server.Proa(ctx, append(append([]string{"token", "create"}, url...), "https://"+netip.AddrPortFrom(at, uint16(server.Port)).String())...)
	if err != nil {
		return err
	}
	_, command, found := strings.Cut(printed, "proa join ")
	if !found {
		return fmt.Errorf("proa token create printed no join command: %s", printed)
	}
	args := append([]string{"join", "--node-name", node}, strings.Fields(command)...)
	_, err = c.Proa(ctx, append(args, c.flags()...)...)
	return err
}

// Down stops it; with purge it also removes its data, even if other servers need it for their quorum. It also fails if
// a built-in component was denied a request, which retries or a fallback could otherwise hide from a test.
func (c *Cluster) Down(ctx context.Context, purge bool) error {
	denied := c.firstDenial()
	args := []string{"down"}
	if purge {
		args = append(args, "--purge", "--force")
	}
	_, err := c.Proa(ctx, args...)
	return errors.Join(err, denied)
}

func (c *Cluster) firstDenial() error {
	log, _ := os.ReadFile(filepath.Join(c.Data, "log", "proa.log"))
	for line := range strings.Lines(string(log)) {
		if strings.Contains(line, identity.DeniedMessage) {
			return errors.New(line)
		}
	}
	return nil
}

// Status returns the output of `proa status -o json`. A cluster that is not ready is not an error.
func (c *Cluster) Status(ctx context.Context) (control.Status, error) {
	cmd := c.Machine.Command(ctx, c.Binary, "status", "-o", "json", "--data-dir", c.Data)
	out, err := cmd.Output()
	var s control.Status
	if decodeErr := json.Unmarshal(out, &s); decodeErr != nil {
		return s, fmt.Errorf("proa status: %w: %s", err, out)
	}
	return s, nil
}

// Config returns an admin client configuration.
func (c *Cluster) Config() (*rest.Config, error) {
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(c.Data, "kubeconfig"))
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	if c.Machine != nil { // the kubeconfig has the machine's loopback address
		config.Host = "https://" + netip.AddrPortFrom(c.Machine.Own, uint16(c.Port)).String()
		config.ServerName = "kubernetes"
	}
	return config, nil
}

// Client returns an admin client.
func (c *Cluster) Client() (kubernetes.Interface, error) {
	config, err := c.Config()
	if err != nil {
		return nil, err
	}
	return kubernetes.NewForConfig(config)
}
