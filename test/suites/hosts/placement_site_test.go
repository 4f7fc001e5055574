package hosts

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"k8s.io/client-go/util/cert"

	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/harness"
)

// site is an isolated network with a laptop that has the facts of one way to run a cluster.
type site struct {
	harness.Shell // root's or the user's, in the home directory
	way           plan.Way
	machine       *cluster.Host // has the cluster's processes and files: the laptop, or its daemon's host
}

const sitePrelude = `
shared=$PWD; cd
export TMPDIR=/var/tmp # /tmp belongs to the real host
`

// ownTun lets the laptop's users open /dev/net/tun, as udev does, without changing the real host's device.
const ownTun = "mount -t tmpfs -o mode=755 tmpfs /dev/net; mknod -m 666 /dev/net/tun c 10 200\n"

func newSite(t *testing.T, way plan.Way) site {
	var cgroups cluster.Delegation
	t.Cleanup(func() { harness.Check(t, exec.Command("sh", "-c", cgroups.Remove).Run()) }) // once the hosts are off
	s := site{Shell: harness.NewLaptop(t), way: way}
	s.Prelude = sitePrelude
	s.machine = s.Host

	if way.Facts.Rootless {
		cgroups = cluster.Delegate(filepath.Base(filepath.Dir(s.Lab.Shared())), "reader")
		s.Check(s.Host.SetUp(ownTun + cgroups.Create))
	}
	if !way.Facts.Root {
		s.As = func(script string) string { return cgroups.Join + cluster.AsUser(script) }
	}
	if way.Facts.Daemon {
		daemon := s.AddDaemon("docker")
		s.machine = daemon.Host
		s.Prelude += daemon.Exports
	}
	s.Prelude += s.serveImages()
	return s
}

// serveImages provides busybox as $shared/busybox.tar, and as app:1 at three registries: localhost:5001; $private, which
// has a private CA; and behind-proxy.test, which only $proxy reaches. It returns the line that sets those variables.
func (s site) serveImages() string {
	s.ShareImage("busybox.tar", "loaded.test/busybox:1", imagetest.Busybox)
	server := &http.Server{Handler: s.ServeBusybox("127.0.0.1:5001")}
	s.Cleanup(func() { s.Check(server.Close()) })

	private, privateErr := s.Lab.Listen()
	proxy, proxyErr := s.Lab.Listen()
	s.Check(cmp.Or(privateErr, proxyErr))
	chain, key, err := cert.GenerateSelfSignedCertKey(private.Addr().(*net.TCPAddr).IP.String(), nil, nil)
	s.Check(err)
	pair, err := tls.X509KeyPair(chain, key)
	s.Check(err)
	for _, listener := range []net.Listener{proxy, tls.NewListener(private, &tls.Config{Certificates: []tls.Certificate{pair}})} {
		go func() { _ = server.Serve(listener) }() // until Close
	}

	const registries = `registries: {"%s": {caFile: /etc/proa/ca.pem}, behind-proxy.test: {plainHTTP: true}}`
	s.Share("ca.pem", string(chain))
	s.Share("registries.yaml", fmt.Sprintf(registries, private.Addr()))
	s.Check(s.Host.SetUp("mv ca.pem registries.yaml /etc/proa"))
	return fmt.Sprintf("export private=%s proxy=http://%s\n", private.Addr(), proxy.Addr())
}

// step runs a subtest, and reports whether it has passed.
func (s site) step(name string, f func(site)) bool {
	return s.Run(name, func(t *testing.T) {
		s.T = t
		f(s)
	})
}

// expectNoTrace waits until no host has processes, interfaces, packet filters, mounts or files of the cluster.
func (s site) expectNoTrace() {
	s.Helper()
	const script = `traces() {
		ps -eo state,comm | grep -E '^[^Z] (proa|exe|pasta|passt|pause|httpd)' || :
		ip -brief link | grep -Ev '^(lo|eth0|docker0)\b| DOWN ' || :
		nft list tables | grep proa || :
		grep -F "/$name" /proc/self/mountinfo || :
		find /var/ /var/lib/ -type d -name "$name" -print -prune
	}
	clean() { ! traces | grep .; }; eventually clean`
	s.Root(s.Host).Must(s.Prelude + script)
	s.Root(s.machine).Must(s.Prelude + script)
	s.Must(`proa list >list; cat list .kube/config | fails grep -w $name`)
}
