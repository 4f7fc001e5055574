package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/test/lib/fixture"
)

// shopManifest has a pod with two claims, and one object of each kind that a restore treats specially.
const shopManifest = `
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {team: a}}}
- {apiVersion: v1, kind: Secret, metadata: {name: login, namespace: shop}, stringData: {password: first}}
- {apiVersion: v1, kind: Service, metadata: {name: db, namespace: shop},
   spec: {type: NodePort, selector: {app: db}, ports: [{port: 80, targetPort: 8080, nodePort: 30931}]}}
- {apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web, namespace: shop},
   spec: {defaultBackend: {service: {name: db, port: {number: 80}}}}}
- {apiVersion: batch/v1, kind: CronJob, metadata: {name: mail, namespace: shop}, spec: {schedule: "0 0 1 1 *",
   jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "busybox:1.28"}]}}}}}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db, namespace: shop}
  spec:
    selector: {matchLabels: {app: db}}
    volumeClaimTemplates:
    - {metadata: {name: data}, spec: &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
    - {metadata: {name: wal}, spec: *claim}
    template:
      metadata: {labels: {app: db}}
      spec:
        containers:
        - name: c
          image: busybox:1.28
          command:
          - sh
          - -c
          - trap 'echo stopped >>/wal/log; exit' TERM; httpd -f -h /data -p 8080 &
            cat /data/row >/tmp/new; mv /tmp/new /tmp/at-start; sleep 3600 & wait
          readinessProbe: {exec: {command: [test, -e, /tmp/at-start]}, periodSeconds: 1}
          volumeMounts: [{name: data, mountPath: /data}, {name: wal, mountPath: /wal}]
`

// relocation is a session with shopManifest.
type relocation struct{ *fixture.Session }

func (s relocation) proa(args ...string) string {
	s.Helper()
	out, err := s.Cluster.Proa(s.Context(), args...)
	s.Check(err)
	return out
}

func (s relocation) fails(want string, args ...string) {
	s.Helper()
	out, err := s.Cluster.Proa(s.Context(), args...)
	if err == nil {
		s.Fatalf("proa %v has succeeded: %s", args, out)
	}
	s.Contains(out+err.Error(), want)
}

func (s relocation) get(namespace, object, path string) string {
	s.Helper()
	return s.Kubectl("-n", namespace, "get", object, "-o", "jsonpath="+path)
}

func (s relocation) sh(namespace, script string) (out string) {
	s.Helper()
	s.Until("the database runs", func() bool {
		var err error
		out, err = s.Cluster.Kubectl(s.Context(), "-n", namespace, "exec", "db-0", "--", "sh", "-ec", "test -e /tmp/at-start; "+script)
		return err == nil
	})
	return strings.TrimSpace(out)
}

// wantRow checks what the pod found when it started, and where.
func (s relocation) wantRow(namespace, row, node string) {
	s.Helper()
	if got, on := s.sh(namespace, "cat /tmp/at-start"), s.get(namespace, "pod/db-0", "{.spec.nodeName}"); got != row || on != node {
		s.Fatalf("the pod in %s has started with %q on %s, want %q on %s", namespace, got, on, row, node)
	}
}

func TestMoveAndRestoreOfClaimsInARunningCluster(t *testing.T) {
	fixture.ParallelUnlessWireGuard(t)
	session, first, second := fixture.TwoNodes(t)
	s := relocation{session}
	s.Kubectl("cordon", "second")
	s.Apply(shopManifest)
	s.sh("shop", "echo monday >/data/row")
	s.fails("could not start on node second: node(s) were unschedulable", "volume", "move", "shop/data-db-0", "--to", "second")

	// After a drain, the command that why names moves both claims, with what the pod wrote while it stopped.
	s.Kubectl("uncordon", "second")
	s.Kubectl("drain", first)
	s.Until("why names the command", func() bool {
		out, err := s.Cluster.Proa(t.Context(), "why", "-n", "shop", "pod/db-0")
		return strings.Contains(fmt.Sprint(out, err), "-db-0 --to second") && strings.Contains(fmt.Sprint(out, err), "proa volume move")
	})
	s.Kubectl("uncordon", first)
	s.wantRow("shop", "monday", first)
	s.Contains(s.proa("volume", "move", "shop/data-db-0", "--to", "second"), "shop/data-db-0 has moved", "shop/wal-db-0 has moved")
	s.wantRow("shop", "monday", "second")
	if log := s.sh("shop", "cat /wal/log"); log != "stopped\nstopped" {
		t.Errorf("the log has %q, want two graceful stops", log)
	}
	if left, _ := filepath.Glob(s.Cluster.Data + "/storage/*"); len(left) > 0 {
		t.Errorf("the source still has %v", left)
	}

	file := t.TempDir() + "/backup"
	s.proa("backup", file)
	s.Contains(s.proa("restore", file, "--contents"), "shop/data-db-0", "consistent")
	s.sh("shop", "echo tuesday >/data/row")

	// A copy takes nothing from the original.
	for range 2 {
		s.Contains(s.proa("restore", file, "--namespace", "shop", "--as", "copy", "--to-node", first), "reach only each other and DNS")
		s.wantRow("copy", "monday", first)
	}
	const external = "{range .items[*]}{.kind}:{.spec.type}{.spec.suspend} {end}"
	if got := s.get("copy", "service,cronjob,ingress", external); got != "Service:ClusterIP CronJob:true " {
		t.Errorf("the copy has %q", got)
	}
	s.fails("is no copy", "restore", file, "--namespace", "shop", "--as", "default")

	// It reaches its own Service, and the original's only after the user has allowed that.
	fetch := func(from, to string) string {
		return s.sh(from, "timeout 2 wget -qO- http://db."+to+".svc.cluster.local/row || echo refused")
	}
	s.Until("the original reaches its Service", func() bool { return strings.Contains(fetch("shop", "shop"), "tuesday") })
	s.Until("the copy reaches its Service", func() bool { return strings.Contains(fetch("copy", "copy"), "monday") })
	s.Contains(fetch("copy", "shop"), "refused")
	s.Kubectl("-n", "copy", "delete", "networkpolicy", "-l", "proa.dev/copy-of=shop")
	s.Until("the copy reaches the original", func() bool { return strings.Contains(fetch("copy", "shop"), "tuesday") })

	// Only a flag replaces data, which is set aside.
	s.fails("--overwrite", "restore", file, "--claim", "shop/data-db-0")
	s.proa("restore", file, "--namespace", "shop")
	s.Contains(s.sh("shop", "cat /data/row"), "tuesday")
	s.proa("restore", file, "--claim", "shop/data-db-0", "--overwrite")
	s.wantRow("shop", "monday", "second")
	if aside, _ := filepath.Glob(second.Data + "/replaced/storage/*/row"); len(aside) != 1 || fixture.Read("/", aside[0]) != "tuesday\n" {
		t.Errorf("%v is set aside, want the replaced row", aside)
	}

	// No pod of a later release starts on the restored data.
	s.Kubectl("-n", "shop", "set", "image", "statefulset/db", "c=docker.io/library/busybox:1.28")
	s.Kubectl("-n", "shop", "rollout", "status", "statefulset/db", "--timeout=2m")
	s.fails("scale its workload to 0", "restore", file, "--namespace", "shop", "--overwrite")
	s.Kubectl("-n", "shop", "scale", "statefulset/db", "--replicas=0")
	s.Kubectl("-n", "shop", "wait", "--for=delete", "pod/db-0", "--timeout=2m")
	s.proa("restore", file, "--namespace", "shop", "--overwrite")
	s.wantRow("shop", "monday", "second")

	s.Kubectl("delete", "namespace", "shop")
	s.proa("restore", file, "--namespace", "shop")
	s.wantRow("shop", "monday", "second")
	s.Contains(s.get("shop", "service/db", "{.spec.ports[0].nodePort}")+s.get("shop", "secret/login", "{.data.password}"), "30931Zmlyc3Q=")

	// The claims' host is lost.
	s.Check(second.Down(t.Context(), true))
	s.Kubectl("delete", "node", "second", "--ignore-not-found")
	s.fails("--to-node", "restore", file, "--claim", "shop/data-db-0")
	for _, claim := range []string{"shop/data-db-0", "shop/wal-db-0", "shop/wal-db-0"} {
		s.proa("restore", file, "--claim", claim, "--to-node", first)
	}
	s.wantRow("shop", "monday", first)
}
