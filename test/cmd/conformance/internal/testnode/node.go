package testnode

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/proa-project/proa/test/cmd/conformance/internal/cluster"
	"github.com/proa-project/proa/test/cmd/conformance/internal/registry"
	"github.com/proa-project/proa/test/cmd/conformance/internal/suite"
)

const (
	nodeName = "node"
	apiURL   = "https://127.0.0.1:6443"

	// Upstream's test bed has only the namespace controller: nothing taints a node under pressure, evicts its pods or
	// releases their claims, and pods get no service account. The others are needed to join.
	controllers = "namespace-controller,node-ipam-controller,bootstrap-signer-controller,certificatesigningrequest-signing-controller"

	// Eviction specs fill the disk until the node intervenes. The size protects the host if it does not.
	diskSize = "10G"
)

// node is an agent with its own API server. It must only be used inside a Host's namespaces.
type node struct {
	Config

	// Set by start.
	token     string // of a cluster administrator
	criSocket string
}

func (n *node) apiDir() string     { return filepath.Join(n.Dir, "api") }
func (n *node) disk() string       { return filepath.Join(n.Dir, "disk") }
func (n *node) dataDir() string    { return filepath.Join(n.disk(), "node") }
func (n *node) manifests() string  { return filepath.Join(n.Dir, "manifests") }
func (n *node) kubeconfig() string { return filepath.Join(n.Dir, "kubeconfig") }
func (n *node) systemSpec() string { return filepath.Join(n.Dir, "system-spec.json") }

// configFile has the name and directory under which specs overwrite it.
func (n *node) configFile() string { return filepath.Join(n.Dir, "kubelet-config") }

// config returns the default KubeletConfiguration. The specs read address and readOnlyPort from
// /configz to find servePorts. The rest is what upstream's test bed sets.
func (n *node) config() []byte {
	return fmt.Appendf(nil, `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: 127.0.0.1
port: 10250
readOnlyPort: %d
staticPodPath: %q
resolvConf: %q
evictionHard: {memory.available: 250Mi, nodefs.available: 10%%, nodefs.inodesFree: 5%%}
evictionPressureTransitionPeriod: 30s
systemCgroups: /system
`, readOnlyPort, n.manifests(), filepath.Join(n.Dir, "resolv.conf"))
}

// mountDisk gives the node a small file system. Its log stays outside, to outlive the namespaces. On cgroup v1, recent
// kernels count the I/O of a device only once it has a limit, so it gets one that is never reached. The script also
// configures the runtime handler that the specs expect.
const mountDisk = `set -e
mke2fs -q -t ext4 -O ^has_journal disk.img ` + diskSize + `
mount -o loop disk.img disk
rm disk.img
limit=/sys/fs/cgroup/blkio/blkio.throttle.read_bps_device
[ ! -e $limit ] || echo "$(mountpoint -d disk) 1000000000000" >$limit
mkdir -p log disk/node/log
mount --bind log disk/node/log
echo "handlers: {test-handler: {path: $(command -v runc)}}" >disk/node/runtimes.yaml
`

// start starts the API server and the node from scratch.
func (n *node) start(ctx context.Context) error {
	for _, step := range []func(context.Context) error{n.writeFiles, n.join, n.inspect, n.prepareAPI, n.servePorts, n.serveImages, n.serveImageService} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) writeFiles(ctx context.Context) error {
	err := errors.Join(
		os.Mkdir(n.disk(), 0o755),
		os.Mkdir(n.manifests(), 0o755),
		os.WriteFile(n.configFile(), n.config(), 0o644),
		os.WriteFile(filepath.Join(n.Dir, "resolv.conf"), []byte("nameserver 127.0.0.1\n"), 0o644),
		os.WriteFile(n.systemSpec(), []byte(`{"os":"Linux","kernelSpec":{"versions":[".*"]}}`), 0o644),
		n.writeCommands(),
	)
	if err == nil {
		_, err = output(ctx, "sh", "-c", mountDisk)
	}
	return err
}

func (n *node) join(ctx context.Context) error {
	if _, err := output(ctx, n.Binary, "up", "--ephemeral", "--api-only", "--controllers", controllers, "--api-port=6443", "--data-dir", n.apiDir(), "--kubeconfig", n.kubeconfig()); err != nil {
		return err
	}
	printed, err := output(ctx, n.Binary, "token", "create", "--data-dir", n.apiDir())
	if err != nil {
		return err
	}
	_, join, _ := strings.Cut(printed, "proa join ")
	args := []string{
		"join", "--service=false", "--node-name", nodeName, "--config", n.configFile(), "--data-dir", n.dataDir(),
		"--private-host-paths=false", // the specs share files with pods, also on a host that has another cluster
	}
	_, err = output(ctx, n.Binary, append(args, strings.Fields(join)...)...)
	return err
}

// inspect finds the node's CRI socket.
func (n *node) inspect(ctx context.Context) error {
	out, err := output(ctx, n.Binary, "status", "-o", "json", "--data-dir", n.dataDir())
	if err != nil {
		return err
	}
	var status struct{ CRISocket string }
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		return fmt.Errorf("proa status: %w", err)
	}
	n.criSocket = status.CRISocket
	return nil
}

// prepareAPI removes the taint of a new node, which no controller will, and creates the suite's token.
func (n *node) prepareAPI(ctx context.Context) (err error) {
	for _, command := range []string{
		`patch node ` + nodeName + ` -p {"spec":{"taints":null}}`,
		"create serviceaccount suite",
		"create clusterrolebinding suite --clusterrole=cluster-admin --serviceaccount=default:suite",
		"create token suite --duration=24h",
	} {
		if n.token, err = output(ctx, n.Binary, append([]string{"kubectl", "--kubeconfig", n.kubeconfig()}, strings.Fields(command)...)...); err != nil {
			return err
		}
	}
	return nil
}

// serveImages starts the registry from which the node pulls the suite's images.
func (n *node) serveImages(context.Context) error {
	images, err := registry.Serve(n.Assets.Images)
	if err != nil {
		return err
	}
	return cluster.Cluster{Data: n.dataDir()}.PullFrom(images.Port)
}

// run runs a batch of specs.
func (n *node) run(ctx context.Context, batch []suite.Spec) ([]suite.Result, error) {
	if batch[0].Alone() {
		if err := n.reset(ctx); err != nil {
			return nil, err
		}
	}
	return suite.Runner{
		Program: n.Assets.E2ENode(), Title: "E2eNode Suite", Dir: n.Dir, Logs: n.Logs, Limit: n.Limit,
		Env: []string{"PATH=" + n.binDir() + ":" + os.Getenv("PATH")},
		Args: []string{
			"--start-services=false", "--stop-services=false", "--prepull-images=false", "--system-spec-file=" + n.systemSpec(),
			"--host=" + apiURL, "--bearer-token=" + n.token, "--node-name=" + nodeName, "--dns-domain=cluster.local",
			"--container-runtime-endpoint=unix://" + n.criSocket, "--image-service-endpoint=unix://" + imageSocket,
			"--kubectl-path=" + n.Assets.Kubectl(),
		},
	}.Run(ctx, batch)
}

// reset undoes what a failed spec may have left: static pods, a changed configuration, a stopped node.
func (n *node) reset(ctx context.Context) error {
	manifests, err := os.ReadDir(n.manifests())
	for _, m := range manifests {
		err = errors.Join(err, os.RemoveAll(filepath.Join(n.manifests(), m.Name())))
	}
	verb := "start"
	if current, _ := os.ReadFile(n.configFile()); !bytes.Equal(current, n.config()) {
		verb, err = "restart", errors.Join(err, os.WriteFile(n.configFile(), n.config(), 0o644))
	}
	_, startErr := output(ctx, filepath.Join(n.binDir(), "systemctl"), verb, unit)
	return errors.Join(err, startErr)
}

// output runs a command and returns its trimmed standard output.
func output(ctx context.Context, command string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, command, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", command, args[0], err, stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}
