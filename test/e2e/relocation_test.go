package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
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
type relocation struct{ *session }

func (s relocation) proa(args ...string) string {
	s.Helper()
	out, err := s.cluster.Proa(s.Context(), args...)
	s.check(err)
	return out
}

func (s relocation) fails(want string, args ...string) {
	s.Helper()
	out, err := s.cluster.Proa(s.Context(), args...)
	if err == nil {
		s.Fatalf("proa %v has succeeded: %s", args, out)
	}
	s.contains(out+err.Error(), want)
}

func (s relocation) get(namespace, object, path string) string {
	s.Helper()
	return s.kubectl("-n", namespace, "get", object, "-o", "jsonpath="+path)
}

func (s relocation) sh(namespace, script string) (out string) {
	s.Helper()
	s.until("the database runs", func() bool {
		var err error
		out, err = s.cluster.Kubectl(s.Context(), "-n", namespace, "exec", "db-0", "--", "sh", "-ec", "test -e /tmp/at-start; "+script)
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
	parallelUnlessWireGuard(t)
	session, first, second := twoNodes(t)
	s := relocation{session}
	s.kubectl("cordon", "second")
	s.apply(shopManifest)
	s.sh("shop", "echo monday >/data/row")
	s.fails("does not tolerate the taint", "volume", "move", "shop/data-db-0", "--to", "second")

	// After a drain, the command that why names moves both claims, with what the pod wrote while it stopped.
	s.kubectl("uncordon", "second")
	s.kubectl("drain", first)
	s.until("why names the command", func() bool {
		out, err := s.cluster.Proa(t.Context(), "why", "-n", "shop", "pod/db-0")
		return strings.Contains(fmt.Sprint(out, err), "-db-0 --to second") && strings.Contains(fmt.Sprint(out, err), "proa volume move")
	})
	s.kubectl("uncordon", first)
	s.wantRow("shop", "monday", first)
	s.contains(s.proa("volume", "move", "shop/data-db-0", "--to", "second"), "shop/data-db-0 has moved", "shop/wal-db-0 has moved")
	s.wantRow("shop", "monday", "second")
	if log := s.sh("shop", "cat /wal/log"); log != "stopped\nstopped" {
		t.Errorf("the log has %q, want two graceful stops", log)
	}
	if left, _ := filepath.Glob(s.cluster.Data + "/storage/*"); len(left) > 0 {
		t.Errorf("the source still has %v", left)
	}

	file := t.TempDir() + "/backup"
	s.proa("backup", file)
	s.contains(s.proa("restore", file, "--contents"), "shop/data-db-0", "consistent")
	s.sh("shop", "echo tuesday >/data/row")

	// A copy takes nothing from the original.
	for range 2 {
		s.contains(s.proa("restore", file, "--namespace", "shop", "--as", "copy", "--to-node", first), "cannot connect to those of shop")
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
	s.until("the original reaches its Service", func() bool { return strings.Contains(fetch("shop", "shop"), "tuesday") })
	s.until("the copy reaches its Service", func() bool { return strings.Contains(fetch("copy", "copy"), "monday") })
	s.contains(fetch("copy", "shop"), "refused")
	s.kubectl("-n", "copy", "delete", "networkpolicy", "-l", "proa.dev/copy-of=shop")
	s.until("the copy reaches the original", func() bool { return strings.Contains(fetch("copy", "shop"), "tuesday") })

	// Only a flag replaces data, which is set aside.
	s.fails("--overwrite", "restore", file, "--claim", "shop/data-db-0")
	s.proa("restore", file, "--namespace", "shop")
	s.contains(s.sh("shop", "cat /data/row"), "tuesday")
	s.proa("restore", file, "--claim", "shop/data-db-0", "--overwrite")
	s.wantRow("shop", "monday", "second")
	if aside, _ := filepath.Glob(second.Data + "/replaced/storage/*/row"); len(aside) != 1 || read("/", aside[0]) != "tuesday\n" {
		t.Errorf("%v is set aside, want the replaced row", aside)
	}

	// No pod of a later release starts on the restored data.
	s.kubectl("-n", "shop", "set", "image", "statefulset/db", "c=docker.io/library/busybox:1.28")
	s.kubectl("-n", "shop", "rollout", "status", "statefulset/db", "--timeout=2m")
	s.fails("scale its workload to 0", "restore", file, "--namespace", "shop", "--overwrite")
	s.kubectl("-n", "shop", "scale", "statefulset/db", "--replicas=0")
	s.kubectl("-n", "shop", "wait", "--for=delete", "pod/db-0", "--timeout=2m")
	s.proa("restore", file, "--namespace", "shop", "--overwrite")
	s.wantRow("shop", "monday", "second")

	s.kubectl("delete", "namespace", "shop")
	s.proa("restore", file, "--namespace", "shop")
	s.wantRow("shop", "monday", "second")
	s.contains(s.get("shop", "service/db", "{.spec.ports[0].nodePort}")+s.get("shop", "secret/login", "{.data.password}"), "30931Zmlyc3Q=")

	// The claims' host is lost.
	s.check(second.Down(t.Context(), true))
	s.kubectl("delete", "node", "second", "--ignore-not-found")
	s.fails("--to-node", "restore", file, "--claim", "shop/data-db-0")
	for _, claim := range []string{"shop/data-db-0", "shop/wal-db-0", "shop/wal-db-0"} {
		s.proa("restore", file, "--claim", claim, "--to-node", first)
	}
	s.wantRow("shop", "monday", first)
}
