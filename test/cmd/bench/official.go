package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/keyutil"

	"github.com/proa-project/proa/internal/sys/porttest"
	"github.com/proa-project/proa/test/lib/cluster"
)

var officialMethod = fmt.Sprintf(`kube-apiserver of the same version runs with etcd on the same disk and without controllers;
proa runs with them. %d clients create ConfigMaps for %s on each in turn. Both fsync every write.
Each result is the median of %d rounds.`,
	creators, createWindow, peerRounds)

// officialServer is kube-apiserver with an etcd, both on the loopback address.
type officialServer struct {
	dir   string
	stops []func()
}

// start builds and starts both, and returns a client with the certificate of a cluster's administrator.
func (s *officialServer) start(ctx context.Context, c *cluster.Cluster) (kubernetes.Interface, error) {
	config, err := c.Config()
	if err != nil {
		return nil, err
	}
	ports, err := porttest.FreePorts(3)
	key, errKey := keyutil.MakeEllipticPrivateKeyPEM() // for the tokens of service accounts
	err = errors.Join(err, errKey, os.WriteFile(filepath.Join(s.dir, "ca.pem"), config.CAData, 0o600), os.WriteFile(filepath.Join(s.dir, "key.pem"), key, 0o600))
	if err != nil {
		return nil, err
	}
	clients, members := fmt.Sprint("http://127.0.0.1:", ports[0]), fmt.Sprint("http://127.0.0.1:", ports[1])
	if err := s.run(ctx, "go.etcd.io/etcd/server/v3", "etcd", "--listen-client-urls="+clients, "--advertise-client-urls="+clients, "--listen-peer-urls="+members); err != nil {
		return nil, err
	}
	err = s.run(ctx, "k8s.io/kubernetes/cmd/kube-apiserver", "kube-apiserver", "--etcd-servers="+clients, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", fmt.Sprint("--secure-port=", ports[2]), "--cert-dir=certs", "--client-ca-file=ca.pem", "--authorization-mode=Node,RBAC",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file=key.pem", "--service-account-signing-key-file=key.pem")
	if err != nil {
		return nil, err
	}
	config.Host, config.CAData, config.Insecure = fmt.Sprint("https://127.0.0.1:", ports[2]), nil, true
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return client, untilStarted(ctx, filepath.Join(s.dir, "kube-apiserver.log"), func() error {
		_, err := client.CoreV1().Namespaces().Get(ctx, metav1.NamespaceDefault, metav1.GetOptions{})
		return err
	})
}

func (s *officialServer) run(ctx context.Context, source, name string, args ...string) error {
	executable := filepath.Join(s.dir, name)
	if err := buildUpstream(ctx, source, executable); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, executable, args...)
	cmd.Dir = s.dir
	stop, err := startProcess(cmd, executable+".log")
	if err == nil {
		s.stops = append(s.stops, stop)
	}
	return err
}

func (s *officialServer) stop() {
	for _, stop := range slices.Backward(s.stops) {
		stop()
	}
}
