package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/test/lib/harness"
)

// tutorialPrelude leaves the choice of the cluster and namespace to kubectl's context. A pod's image has the tag latest, so each
// start pulls it.
const tutorialPrelude = `
[ -d /run/work ] || cp -r . /run/work # root does not trust the files of the laptop's user
cd /run/work
mkdir -p ~/.kube; kubeconfig=~/.kube/config
ready() { kubectl wait --for=condition=Ready --timeout=90s pod/$1; }
run_on() { kubectl run $2 --image localhost:5000/shop --overrides '{"spec": {"nodeName": "'$1'"}}' -- sleep 9999; ready $2; }
serves() { eventually kubectl exec web -- true; }
`

// tutorialSteps takes the tutorial's cluster through the commands. A default cluster runs as well, and must stay untouched.
var tutorialSteps = []struct{ script, want string }{
	{"proa status", `proa\.d/dev`},
	{"proa list", `dev +running`},
	{"proa settings", `registry`},
	{"proa kubectl get pod web -o wide", `worker-1`},
	{"proa why web", `web`},
	{"proa timeline web", `web`},
	{"timeout -s INT 5 proa ui || true", `http://127\.0\.0\.1`},
	{"proa doctor || true", `ok +pod network`}, // the host's checks may fail
	{"proa support-bundle bundle.tar.gz; tar -xOf bundle.tar.gz | grep -c worker-2", ``},
	{"cp quickstart.tar $(dirname $(readlink -f $(command -v proa))); proa quickstart", `Using the cluster "dev"`},
	{"proa resume 2>&1 || true", `safe mode`},

	{"proa image import busybox.tar --name imported:1; proa image load busybox.tar; proa image ls --node worker-2", `imported`},
	{"proa image pull localhost:5000/shop --all-nodes", `worker-2`},
	{"proa image rm imported:1; proa image prune; proa image ls --all-nodes", `worker-2 +localhost:5000/shop`},

	{"proa node add extra; run_on extra added; proa node list", `extra`},
	{"proa node exec extra -- cat /etc/hostname", `extra\n$`},
	{"proa node stop extra --grace 1s; proa node start extra; eventually kubectl exec added -- true", ``},
	{"proa node remove extra 2>&1 || true; proa node remove extra --name dev", `add --name dev, or --name default`},
	{"proa pod-cidr add 10.200.0.0/16; proa pod-cidr list", `10\.200\.0\.0/16`},
	{"proa volume ls -o json", `^\{`},
	{"proa volume move --from worker-1 --all --to worker-2", `node worker-1 has no claims`},
	{"fails proa token create", `could not reach this cluster's local nodes`},

	{"fails proa kubeconfig --name dev; fails proa image import busybox.tar --name default", `--cluster dev.*\n.*--cluster default`},
	{"fails proa down; fails proa down --purge; fails proa node shutdown", `(?s)(add --name dev, or --name default.*){3}`},
	{"proa kubeconfig --name alice --group proa:cluster-admins >alice; kubectl --kubeconfig alice get nodes", `worker-2`},
	{"proa credential list; proa credential revoke alice; fails kubectl --kubeconfig alice get nodes", `alice`},
	{"proa keys rotate; proa keys status; proa keys retire; run_on worker-2 rotated", ``},
	{"proa restart; serves", ``},

	{"proa drill errors --pod web --code 500 --for 1s 2>&1 || true", `--namespace shop --pod web`},
	{"proa drill stale --pod web --expire --for 1s 2>&1 || true", `--namespace shop --pod web`},
	{"proa drill crash --pod web --for 1s 2>&1 || true", `--namespace shop --pod web`},
	{"proa drill partition --from pod/web --to pod/rotated --for 1s 2>&1 || true", `drill started`},
	{"proa drill slow -- kubectl run slow --image localhost:5000/shop -- true 2>&1 || true", `drill started`},
	{"proa drill explore --from dev --target pod/missing --parallel 1 -- true 2>&1 || true", `in namespace shop`},

	// The copy needs nothing of its template, also on a new node.
	{"proa backup dev.tar.zst; proa up --name copy --from dev --kubeconfig copy; proa down --name dev --grace 1s", ``},
	{"export KUBECONFIG=$PWD/copy; kubectl config set-context --current --namespace shop; ready web; ready rotated", ``},
	{"export KUBECONFIG=$PWD/copy; proa node add later; run_on later new; proa down --name copy --purge", ``},

	{"proa up --name dev --kubeconfig $kubeconfig; serves; kubectl delete pod web --now; proa down --name dev --grace 1s", ``},
	{"proa restore --name dev dev.tar.zst; proa up --name dev --kubeconfig $kubeconfig; serves; run_on worker-2 restored", ``},
	{"proa down --name dev --purge >log 2>&1; proa kubectl --name default get nodes,pods -A -o name", `^node/\S+\n$`},
}

func TestTheTutorialsClusterWorksWithEveryCommand(t *testing.T) {
	t.Parallel()
	hosttest.NeedProgram(t, "podman")
	host := harness.NewLaptop(t)
	host.Prelude = tutorialPrelude
	host.ShareImage("busybox.tar", "docker.io/library/busybox:1", imagetest.Busybox)
	quickstart, err := os.ReadFile(filepath.Join(filepath.Dir(harness.Binary(t)), "quickstart.tar"))
	host.Check(err)
	host.Share("quickstart.tar", string(quickstart))
	// Traefik's image is only in `make tutorial-test`.
	host.Share("proa.yaml", "{apiVersion: proa.dev/v1alpha1, kind: Cluster, name: dev, nodes: 3, registry: 5000}")
	host.Must(`proa up --kubeconfig $kubeconfig; proa up -f proa.yaml --drills --kubeconfig $kubeconfig
		podman load -q -i busybox.tar; podman push -q --tls-verify=false busybox:1 localhost:5000/shop
		kubectl create namespace shop; kubectl config set-context --current --namespace shop
		eventually kubectl get serviceaccount default; run_on worker-1 web`)

	for _, step := range tutorialSteps {
		out, err := host.Try(step.script)
		if err != nil || !regexp.MustCompile(step.want).MatchString(out) {
			t.Errorf("$ %s\n%s\nwant success and the output %q; error: %v", step.script, out, step.want, err)
		}
	}
}

func TestEveryCommandIsTriedOnTheTutorialsCluster(t *testing.T) {
	others := []string{
		"image cache", "kind", "envtest", "version", // take no cluster
		"join", "agent", "recover", // need other hosts
		"server", "runtime", // are for service managers
	}
	reference, err := os.ReadFile("../../docs/reference/cli.md")
	harness.Check(t, err)
	headings := regexp.MustCompile(`(?m)^## proa (.*)$`).FindAllStringSubmatch(string(reference), -1)
	if len(headings) == 0 {
		t.Fatal("the reference lists no commands")
	}

	for _, heading := range headings {
		command := heading[1]
		isTried := slices.ContainsFunc(tutorialSteps, func(s struct{ script, want string }) bool {
			return strings.Contains(s.script, "proa "+command)
		})
		if !isTried && !slices.ContainsFunc(others, func(other string) bool { return strings.HasPrefix(command, other) }) {
			t.Errorf("tutorialSteps lacks `proa %s`", command)
		}
	}
}
