package testnode

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/proa-project/proa/test/conformance/internal/cluster"
)

const (
	// Name is the name of the Node object.
	Name = "node"
	// Host is the URL of the API server.
	Host = "https://127.0.0.1:6443"

	// Eviction specs consume disk and memory until the node intervenes. These limits protect the host if it does not.
	diskSize    = "10G"
	memoryLimit = "4G"
)

// Node is an agent with its own API server. It must only be used after Isolate.
type Node struct {
	Binary string // bin/proa
	Dir    string // for all state; it is also the working directory that the specs need

	// Set by Start.
	Token     string // of a cluster administrator
	CRISocket string
}

func (n *Node) apiDir() string  { return filepath.Join(n.Dir, "api") }
func (n *Node) disk() string    { return filepath.Join(n.Dir, "disk") }
func (n *Node) dataDir() string { return filepath.Join(n.disk(), "node") }

// configFile has the name and directory under which specs overwrite it.
func (n *Node) configFile() string { return filepath.Join(n.Dir, "kubelet-config") }

// Kubeconfig returns the path of the administrator's kubeconfig.
func (n *Node) Kubeconfig() string { return filepath.Join(n.Dir, "kubeconfig") }

// SystemSpec returns the path of a system specification that accepts any Linux host.
func (n *Node) SystemSpec() string { return filepath.Join(n.Dir, "system-spec.json") }

// Cluster returns the node's data directory, for importing images.
func (n *Node) Cluster() cluster.Cluster {
	return cluster.Cluster{Binary: n.Binary, Data: n.dataDir(), Log: os.Stderr}
}

// config returns the default KubeletConfiguration. The specs read address and readOnlyPort from
// /configz to find ServePorts. The eviction settings are those that the specs assume. The rest are
// defaults: /configz omits unset fields, and the specs would write them back as zeros.
func (n *Node) config() []byte {
	return fmt.Appendf(nil, `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: 127.0.0.1
readOnlyPort: %d
staticPodPath: %q
resolvConf: %q
evictionHard: {memory.available: 250Mi, nodefs.available: 10%%, nodefs.inodesFree: 5%%}
evictionPressureTransitionPeriod: 30s
imageGCHighThresholdPercent: 85
imageGCLowThresholdPercent: 80
containerLogMaxFiles: 5
containerLogMonitorInterval: 10s
cpuCFSQuota: true
enableSystemLogHandler: true
seccompDefault: true
`, readOnlyPort, filepath.Join(n.Dir, "manifests"), filepath.Join(n.Dir, "resolv.conf"))
}

// Start starts the API server and the node from scratch. The caller must call Purge even if Start fails.
func (n *Node) Start(ctx context.Context) error {
	if err := n.writeFiles(); err != nil {
		return err
	}
	const mountDisk = `mke2fs -q -t ext4 -O ^has_journal "$1.img" "$2" && mount -o loop "$1.img" "$1" && rm "$1.img"`
	if _, err := output(ctx, "sh", "-c", mountDisk, "sh", n.disk(), diskSize); err != nil {
		return err
	}
	if _, err := output(ctx, n.Binary, "up", "--ephemeral", "--api-only", "--controllers=*", "--api-port=6443", "--data-dir", n.apiDir(), "--kubeconfig", n.Kubeconfig()); err != nil {
		return err
	}
	printed, err := output(ctx, n.Binary, "token", "create", "--data-dir", n.apiDir())
	if err != nil {
		return err
	}
	_, join, _ := strings.Cut(printed, "proa join ")
	args := []string{"join", "--service=false", "--node-name", Name, "--config", n.configFile(), "--data-dir", n.dataDir()}
	if _, err := output(ctx, n.Binary, append(args, strings.Fields(join)...)...); err != nil {
		return err
	}
	return errors.Join(n.inspect(ctx), n.createToken(ctx))
}

func (n *Node) writeFiles() error {
	errs := []error{os.RemoveAll(n.Dir)} // an earlier run's mounts vanished with its namespace
	for _, dir := range []string{n.disk(), n.binDir(), filepath.Join(n.Dir, "manifests")} {
		errs = append(errs, os.MkdirAll(dir, 0o755))
	}
	return errors.Join(append(errs,
		os.WriteFile(n.configFile(), n.config(), 0o644),
		os.WriteFile(filepath.Join(n.Dir, "resolv.conf"), []byte("nameserver 127.0.0.1\n"), 0o644),
		os.WriteFile(n.SystemSpec(), []byte(`{"os":"Linux","kernelSpec":{"versions":[".*"]}}`), 0o644),
	)...)
}

// inspect finds the node's CRI socket and cgroup, limits the cgroup's memory, and writes the commands.
func (n *Node) inspect(ctx context.Context) error {
	out, err := output(ctx, n.Binary, "status", "-o", "json", "--data-dir", n.dataDir())
	if err != nil {
		return err
	}
	var status struct{ CRISocket string }
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		return fmt.Errorf("proa status: %w", err)
	}
	n.CRISocket = status.CRISocket
	cgroup := "proa-" + path.Base(path.Dir(status.CRISocket)) // both are named after the cluster's ID
	limit := filepath.Join("/sys/fs/cgroup", cgroup, "memory.max")
	if _, err := os.Stat(limit); err != nil {
		limit = filepath.Join("/sys/fs/cgroup/memory", cgroup, "memory.limit_in_bytes")
	}
	return errors.Join(os.WriteFile(limit, []byte(memoryLimit), 0o644), n.writeCommands(cgroup))
}

func (n *Node) createToken(ctx context.Context) (err error) {
	for _, command := range []string{
		"create serviceaccount suite",
		"create clusterrolebinding suite --clusterrole=cluster-admin --serviceaccount=default:suite",
		"create token suite --duration=24h",
	} {
		if n.Token, err = output(ctx, n.Binary, append([]string{"kubectl", "--kubeconfig", n.Kubeconfig()}, strings.Fields(command)...)...); err != nil {
			return err
		}
	}
	return nil
}

// Reset restores the default configuration and starts the node, in case a failed spec has left it
// reconfigured or stopped.
func (n *Node) Reset(ctx context.Context) error {
	verb := "start"
	if current, err := os.ReadFile(n.configFile()); err != nil || !bytes.Equal(current, n.config()) {
		if err := os.WriteFile(n.configFile(), n.config(), 0o644); err != nil {
			return err
		}
		verb = "restart"
	}
	_, err := output(ctx, filepath.Join(n.binDir(), "systemctl"), verb, unit)
	return err
}

// Purge saves the node's log in Dir, and removes the node with its cgroups. The API server keeps
// its state in memory and dies with the namespaces.
func (n *Node) Purge(ctx context.Context) error {
	var errs []error
	if log, err := os.ReadFile(filepath.Join(n.dataDir(), "log", "proa.log")); err == nil {
		errs = append(errs, os.WriteFile(filepath.Join(n.Dir, "proa.log"), log, 0o644))
	}
	_, err := output(ctx, n.Binary, "down", "--purge", "--data-dir", n.dataDir())
	return errors.Join(append(errs, err)...)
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
