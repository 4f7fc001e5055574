package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/cluster/isolation/rootless"
	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/internal/runtime/images/registrytest"
	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/harness"
)

// ordinaryUser is an unprivileged user on this host, with a home directory and delegated cgroups.
type ordinaryUser struct {
	*testing.T
	name, home string
	cgroups    cluster.Delegation
}

// newOrdinaryUser does what an administrator does for a user: Debian's useradd gives subordinate IDs, udev
// lets all users open /dev/net/tun, and systemd gives them cgroups. Here this function does the last two.
func newOrdinaryUser(t *testing.T) *ordinaryUser {
	t.Helper()
	for _, binary := range []string{"newuidmap", "pasta"} {
		if _, err := exec.LookPath(binary); err != nil {
			t.Fatalf("%v: install the packages uidmap and passt", err)
		}
	}
	dir, err := os.MkdirTemp("", "proa-user-") // only root may enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	// The name is the test's own, so that an account that an earlier test could not delete does not fail this one.
	name := "proa" + strings.TrimPrefix(filepath.Base(dir), "proa-user-")
	u := &ordinaryUser{T: t, name: name, home: filepath.Join(dir, "home")}
	u.cgroups = cluster.Delegate(u.name, u.name)
	t.Cleanup(func() {
		u.root(u.cgroups.Kill)
		u.root("userdel " + u.name)
		u.root("rm -rf --one-file-system " + dir)
		u.root(u.cgroups.Remove)
	})
	u.root(fmt.Sprintf("chmod 755 %s && useradd --create-home --home-dir %s --shell /bin/sh %s", dir, u.home, u.name))
	// Other suites leave gigabytes of tools and images in the same directory.
	const built = "proa proa-keeper pause quickstart.tar gateway-api.yaml"
	u.root(fmt.Sprintf("mkdir %s/bin && cd %s && cp %s %[1]s/bin", dir, filepath.Dir(shared.Binary), built))
	if info, err := os.Stat("/dev/net/tun"); err != nil || info.Mode().Perm() != 0o666 {
		u.root("chmod 666 /dev/net/tun")
		t.Cleanup(func() { u.root(fmt.Sprintf("chmod %o /dev/net/tun", info.Mode().Perm())) })
	}
	if rootless.RestrictedByAppArmor() {
		parser := fmt.Sprintf("echo 'abi <abi/4.0>, profile %s %s/bin/proa flags=(unconfined) { userns, }' | apparmor_parser ", u.name, dir)
		u.root(parser + "-Kr")
		t.Cleanup(func() { u.root(parser + "-KR") })
	}
	u.root(u.cgroups.Create)
	return u
}

func (u *ordinaryUser) root(script string) {
	u.Helper()
	if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
		u.Logf("%s: %v: %s", script, err, out)
	}
}

// run runs a script as the user and returns its output.
func (u *ordinaryUser) run(script string) string {
	u.Helper()
	join := u.cgroups.Join
	cmd := exec.CommandContext(u.Context(), "sh", "-c", join+`exec setpriv --reuid "$0" --regid "$0" --init-groups sh -c "$1"`, u.name, script)
	cmd.Dir = u.home
	path := filepath.Join(filepath.Dir(u.home), "bin") + ":/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin"
	cmd.Env = cluster.Environment("HOME="+u.home, "USER="+u.name, "PATH="+path)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%s(%v)", out, err)
	}
	return string(out)
}

func (u *ordinaryUser) expect(want, script string) {
	u.Helper()
	if out := u.run(script); !strings.Contains(out, want) {
		u.Errorf("$ %s\nwant %q, got:\n%s", script, want, out)
	}
}

const rootlessPods = `
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: app, image: busybox:1, command: [sleep, '100002'], resources: {limits: {cpu: 500m, memory: 64Mi}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: app
    image: busybox:1
    command: [sh, -c, 'echo serving; hostname >/www/index.html; exec httpd -f -p 8080 -h /www']
    securityContext: {runAsUser: 1000}
    volumeMounts: [{name: www, mountPath: /www}]
  volumes: [{name: www, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{name: a, port: 80, targetPort: 8080, nodePort: %d}, {name: b, port: %d, targetPort: 8080}]
`

// TestRootlessUser covers a new user's first session in rootless mode. It is not parallel, because its commands name no
// cluster, and could select the ephemeral one of another test.
func TestRootlessUser(t *testing.T) {
	u := newOrdinaryUser(t)
	nodePort, balancerPort, registryPort := harness.NodePort(t), harness.Port(t), harness.Port(t)
	archive, err := os.Create(filepath.Join(u.home, "busybox.tar"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	busybox, err := imagetest.Busybox()
	if err != nil {
		t.Fatal(err)
	}
	if err := busybox.WriteDockerArchive(archive, "busybox:1"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(u.home, "pods.yaml"), fmt.Appendf(nil, rootlessPods, nodePort, balancerPort), 0o644); err != nil {
		t.Fatal(err)
	}

	// Import before the cluster exists. It must be named, because other tests may have ephemeral clusters running.
	u.expect("busybox:1", "proa image import --cluster default busybox.tar")
	u.expect("is Ready", fmt.Sprintf("proa up --registry=%d --api-port %d", registryPort, harness.Port(t)))
	if t.Failed() {
		t.Fatal(u.run("tail -n 20 .local/share/proa/log/*.log"))
	}
	defer u.run("proa down --purge") // in a cleanup function, the test's context would be cancelled
	u.expect("(ready)", "proa status")
	u.expect("Ready", "proa kubectl get nodes")
	// The host has routes to the shared cluster's pods.
	u.expect("routes: .", `pods=$(proa kubectl get nodes -o jsonpath={..podCIDR}) &&
		echo "routes: $(ip route show table all root $pods 2>&1)."`)
	u.expect("is Ready", "proa quickstart")
	u.expect("created", "proa kubectl apply -f pods.yaml")
	u.expect("web condition met", "proa kubectl wait --for=condition=Ready pod/client pod/web --timeout=60s")
	const awaitLog = "timeout 60 sh -c 'until proa kubectl logs %s | grep %s; do sleep 0.2; done'"
	u.expect("serving", fmt.Sprintf(awaitLog, "web", "serving"))
	u.expect("1000", "proa kubectl exec web -- id -u")
	for field, spec := range map[string]string{"hostUsers": `{"hostUsers": false}`, "hostPID": `{"hostPID": true}`} {
		u.expect("run proa as root", fmt.Sprintf(`proa kubectl run %[1]s --image busybox:1 --overrides '{"spec": %[2]s}' -- sleep 999
			for i in $(seq 300); do proa why %[1]s | grep -q 'as root' && break; sleep 0.2; done
			proa why %[1]s; proa kubectl delete pod %[1]s --now`, strings.ToLower(field), spec))
	}
	byName := "proa kubectl exec client -- timeout 60 sh -c 'until wget -qO- http://web 2>/dev/null; do sleep 0.2; done'"
	u.expect("web", byName)
	u.expect("web", fmt.Sprint("curl -sS --max-time 10 --retry 10 --retry-all-errors http://127.0.0.1:", nodePort))
	u.expect("web", fmt.Sprint("curl -sS --max-time 10 --retry 10 --retry-all-errors http://localhost:", balancerPort))
	host := fmt.Sprint("localhost:", registryPort)
	registrytest.At(host).Push(t, "pushed", busybox) // as root, like the Docker daemon
	u.expect(host+"/pushed@", "proa image pull "+host+"/pushed")
	tags := "http://" + host + "/v2/pushed/tags/list"
	u.expect("latest", "curl -sS "+tags)
	if out, err := exec.Command("setpriv", "--reuid", "65534", "curl", "-sS", tags).CombinedOutput(); !strings.Contains(string(out), "DENIED") {
		t.Errorf("another user gets from the registry: %s, %v", out, err)
	}
	const sleeper = "pgrep -f '^sleep 100002'"
	u.expect("same", "a=$("+sleeper+"); kill -9 $(proa status | awk '/^processes/ {print $3+0}'); proa up; [ $a = $("+sleeper+") ] && echo same")
	u.expect("web", byName)
	u.expect("same", "a=$("+sleeper+"); proa restart && proa down --keep-pods && proa up && [ $a = $("+sleeper+") ] && echo same")
	u.expect("web", byName)
	u.expect("same", "a=$("+sleeper+"); (proa settings; echo 'max-pods: 33') >proa.yaml && proa up -f proa.yaml && [ $a = $("+sleeper+") ] && echo same")
	u.expect("condition met", `proa kubectl run slow --image busybox:1 -- \
		sh -c 'trap "sleep 4; echo saved; exit" TERM; echo trapped; sleep 999 & wait'
		proa kubectl wait --for=condition=Ready pod/slow --timeout=60s`)
	u.expect("trapped", fmt.Sprintf(awaitLog, "slow", "trapped"))
	// One Ctrl-C, which reaches the command's whole process group, neither kills the pods nor fails the command.
	u.expect("succeeded", `setsid proa down >down.log 2>&1 & until grep -q default/slow down.log; do sleep 0.1; kill -0 $! || exit; done
		kill -INT -$!; wait $! && echo succeeded; cat down.log`)
	u.expect("saved", "cat .local/share/proa/log/pods/default_slow_*/slow/0.log")
	u.expect("max-pods: 33", "proa settings")
	u.expect("start it with `proa up`", "proa restart")
	u.expect("is Ready", "proa up")
	u.expect("web condition met", "proa kubectl wait --for=condition=Ready pod/client pod/web --timeout=60s")
	u.expect("is removed", "proa down --purge")
	u.expect("layers restored", "proa image cache save - >cache && proa image cache prune && proa image cache restore cache")
	u.expect("deleted", "proa image cache prune && rm -r .local/share/proa-images && echo deleted")
	if left := u.run("ls -A .local/share"); left != "" {
		t.Errorf("left behind: %s", left)
	}
	processes, _ := exec.Command("ps", "-u", u.name, "-o", "stat=,args=").Output() // fails if there are none
	for line := range strings.Lines(string(processes)) {
		if !strings.HasPrefix(line, "Z") { // ignore zombies
			t.Errorf("still runs: %s", line)
		}
	}
}
