package scenarios

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/test/lib/fixture"
)

// Some hosts' CRIU saves only containers that run as root and have no sockets (ADR 49), as those of the first two pods do.
const checkpointedPods = `
apiVersion: v1
kind: Pod
metadata: {name: app}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: v, emptyDir: {}}]
  containers:
  - name: counter
    image: busybox:1.28
    command: [sh, -c, 'word=$(echo remembered | tr a-z A-Z); echo new >/tmp/added; rm /bin/vi; while :; do echo $((++n)); sleep 1; done']
    env: [{name: GREETING, value: hello}]
    volumeMounts: [{name: v, mountPath: /v}]
  - {name: input, image: busybox:1.28, command: [cat], stdin: true}
  - {name: terminal, image: busybox:1.28, command: [cat], stdin: true, tty: true}
  - {name: nested, image: busybox:1.28, command: [sh, -c, 'unshare -pf sleep 9999; exit'], securityContext: {privileged: true}}
---
apiVersion: v1
kind: Pod
metadata: {name: shared}
spec:
  terminationGracePeriodSeconds: 1
  hostNetwork: true
  containers: [{name: c, image: busybox:1.28, command: [sleep, "9999"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: server}
spec: {terminationGracePeriodSeconds: 1, containers: [{name: c, image: busybox:1.28, command: [httpd, -f]}]}
---
apiVersion: v1
kind: Pod
metadata: {name: user}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: c, image: busybox:1.28, command: [sleep, "9999"], securityContext: {runAsUser: 1000}}]
`

func TestCheckpoints(t *testing.T) {
	l := fixture.NewLaptop(t)
	l.Share("pods.yaml", checkpointedPods)
	l.Prelude += `
checkpoint() {
	kubectl create --raw "/api/v1/nodes/$(kubectl get pod app -o jsonpath={.spec.nodeName})/proxy/checkpoint/default/$1" -f /dev/null 2>&1
}
archive() { checkpoint "$1" | cut -d'"' -f4; }
`
	const up = "proa up --service=false --kubeconfig $KUBECONFIG --eviction-hard 'memory.available<100Mi' --images busybox.tar"
	const start = "kubectl apply -f pods.yaml; kubectl wait --for=condition=Ready pod --all --timeout=120s"
	l.Must(up + "\n" + start)

	l.Expect("info  CRIU: not installed", "proa doctor --api-port 0")
	l.Expect("checkpoint/restore requires at least CRIU", "! checkpoint app/counter")

	criu := filepath.Join(filepath.Dir(fixture.Shared.Binary), "criu/criu")
	l.Must("ln -s " + criu + " $(dirname $(command -v proa))")
	doctor, err := l.Try("proa doctor --api-port 0")
	l.Check(err)
	if _, err := l.Try("checkpoint server/c"); strings.Contains(doctor, "ok    CRIU\n") != (err == nil) {
		t.Errorf("the checkpoint of a server has the error %v, but the doctor says:\n%s", err, doctor)
	}
	if _, err := l.Try("checkpoint user/c"); strings.Contains(doctor, "ok    CRIU for other users") != (err == nil) {
		t.Errorf("the checkpoint of a user's container has the error %v, but the doctor says:\n%s", err, doctor)
	}

	l.Await("2", "kubectl logs app -c counter")
	l.Expect(`^/var/lib/kubelet/checkpoints/checkpoint-app_default-counter-.*\.tar\s+600\s+700`,
		`file=$(archive app/counter); mkdir saved; tar -xf $file -C saved; echo $file; stat -c %a $file $(dirname $file)`)
	l.Must("cd saved; ls checkpoint/inventory.img config.dump dump.log spec.dump stats-dump status status.dump")
	l.Must("grep -q REMEMBERED saved/checkpoint/pages-*.img")
	l.Expect(`(?s)GREETING=hello.*"destination":"/v".*"io.kubernetes.cri.container-name":"counter"`, "cat saved/spec.dump")
	l.Expect("stdout F 2", "cat saved/container.log")
	l.Expect(`(?s)bin/\.wh\.vi.*tmp/added`, "tar -tf saved/rootfs-diff.tar")

	for _, container := range []string{"app/counter", "app/input", "app/terminal", "shared/c"} {
		l.Must(`tar -tf "$(archive ` + container + `)" checkpoint/inventory.img`)
	}
	// CRIU rejects nested PID namespaces.
	l.Expect(`checkpointing of default/app/nested failed \(.*CRIU: \w`, "! checkpoint app/nested")
	l.Expect(`checkpoint_container"} 9`, `kubectl get --raw /api/v1/nodes/$(hostname)/proxy/metrics | grep runtime_operations_total`)

	// Neither a checkpoint nor its failure has stopped a container.
	l.Must("kubectl logs app -c counter --tail=1 >last; kubectl exec app -c nested -- true")
	l.Await("", `test "$(kubectl logs app -c counter --tail=1)" -gt "$(cat last)"`)
	l.Expect("^0 0 0 0$", "kubectl get pod app -o jsonpath={.status.containerStatuses[*].restartCount}")

	// Another node of the host keeps its archives in its data directory, which a purge deletes.
	l.Must("proa down --purge\n" + up + " --name other --isolated\n" + start)
	l.Expect("/other/node/checkpoints/checkpoint-app_default-counter-", `ls "$(archive app/counter)"`)
	l.Expect("is removed", "proa down --purge --name other")
}
