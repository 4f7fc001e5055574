package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/test/lib/fixture"
)

const testEncryption = `
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets, dbs.x.test]
  providers: [{aescbc: {keys: [{name: k, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}, {identity: {}}]
`

const dbDefinition = `---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: dbs.x.test},
 spec: {group: x.test, scope: Namespaced, names: {plural: dbs, kind: Db}, versions: [{name: v1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`

// wikiManifest takes the UID of the Db for OWNER.
const wikiManifest = `
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Secret, stringData: {p: walnut},
   metadata: {name: pw, namespace: wiki, ownerReferences: [{apiVersion: x.test/v1, kind: Db, name: d, uid: OWNER, controller: true}]}}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: wiki}, imagePullSecrets: [{name: pw}]}
- {apiVersion: v1, kind: Service, metadata: {name: web, namespace: wiki}, spec: {type: NodePort, ports: [{port: 80, nodePort: 30932}]}}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: wiki},
   spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
- {apiVersion: batch/v1, kind: Job, metadata: {name: done, namespace: wiki},
   spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "busybox:1.28", command: ["true"]}]}}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: db-0, namespace: wiki}
  spec:
    terminationGracePeriodSeconds: 0
    volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
    containers:
    - {name: c, image: "busybox:1.28", volumeMounts: [{name: data, mountPath: /data}],
       command: [sh, -c, "cat /data/row >/tmp/new; mv /tmp/new /tmp/at-start; sleep 3600"]}
`

func TestRestoreOfADeletedNamespaceFromScheduledBackups(t *testing.T) {
	t.Parallel()
	c := fixture.NewCluster(t)
	if err := os.WriteFile(filepath.Join(c.Data, "encryption.yaml"), []byte(testEncryption), 0o600); err != nil {
		t.Fatal(err)
	}
	s := relocation{fixture.OnCluster(t, c)}
	define := func() {
		s.Apply(dbDefinition)
		s.Kubectl("wait", "--for=condition=Established", "crd/dbs.x.test")
	}
	define()
	s.Kubectl("create", "namespace", "wiki")
	s.Apply("---\n{apiVersion: x.test/v1, kind: Db, metadata: {name: d, namespace: wiki}, spec: {size: 1}}")
	s.Until("the account exists", func() bool { return s.get("wiki", "serviceaccounts", "{.items[*].metadata.name}") != "" })
	s.Apply(strings.Replace(wikiManifest, "OWNER", s.get("wiki", "db/d", "{.metadata.uid}"), 1))
	s.Kubectl("-n", "wiki", "wait", "--for=condition=Complete", "--timeout=2m", "job/done")
	s.sh("wiki", "echo monday >/data/row; head -c 3000000 /dev/urandom >/data/rows")
	podUID := s.get("wiki", "pod/db-0", "{.metadata.uid}")

	// The latest backup is from after the deletion, and another Service has taken the port.
	dir, file := t.TempDir(), t.TempDir()+"/backup"
	s.proa("backup", file, "--recipients", "none")
	s.proa("up", "--backup-to", dir, "--backup-recipients", "none", "--backup-interval", "5s", "--backup-keep", "1000")
	last := fixture.AwaitScheduledBackup(s.Session, "").Last
	s.Contains(s.proa("restore", dir, "--contents"), "wiki/data", "2.9 MiB")
	s.Kubectl("delete", "namespace/wiki", "crd/dbs.x.test")
	s.Kubectl("create", "service", "nodeport", "rival", "--tcp=80", "--node-port=30932")
	fixture.AwaitScheduledBackup(s.Session, fixture.AwaitScheduledBackup(s.Session, last).Last)
	s.fails("there is no backup before", "restore", dir, "--namespace", "wiki", "--before", "2020-01-01")

	// A backup that ends early changes nothing.
	whole, err := os.ReadFile(file)
	s.Check(err)
	cut := c.Machine.Command(t.Context(), c.Binary, "restore", "-", "--namespace", "wiki", "--data-dir", c.Data)
	cut.Stdin = bytes.NewReader(whole[:len(whole)-100_000])
	if out, err := cut.CombinedOutput(); err == nil || strings.Contains(s.Kubectl("get", "namespaces"), "wiki") {
		t.Fatalf("a truncated backup was restored: %s", out)
	}

	s.fails("install its CustomResourceDefinition", "restore", dir, "--namespace", "wiki")
	if strings.Contains(s.Kubectl("get", "namespaces"), "wiki") {
		t.Fatal("a part of the namespace was restored")
	}
	define()
	s.Contains(s.proa("restore", dir, "--namespace", "wiki"), "Looking for an earlier one", "because 30932 is not available: Service web")
	s.wantRow("wiki", "monday", s.Node())
	for _, field := range []struct{ object, path, want string }{
		{"secret/pw", "{.data.p} {.metadata.ownerReferences[0].uid}", "d2FsbnV0 " + s.get("wiki", "db/d", "{.metadata.uid}")},
		{"serviceaccount/default", "{.imagePullSecrets[0].name}", "pw"},
		{"service/web", "{.spec.type}", "NodePort"},
		{"job/done", "{.status.succeeded}", "1"},
		{"pod/db-0", "{.metadata.uid}", podUID},
	} {
		if got := s.get("wiki", field.object, field.path); got != field.want {
			t.Errorf("%s has %q, want %q", field.object, got, field.want)
		}
	}

	s.Kubectl("-n", "wiki", "patch", "secret/pw", "-p", `{"stringData": {"p": "changed"}}`)
	s.fails("has no controller", "restore", file, "--namespace", "wiki", "--overwrite")
	s.Contains(s.proa("restore", file, "--namespace", "wiki", "--overwrite", "--force"), "objects.json")
	s.Contains(s.get("wiki", "secret/pw", "{.data.p}")+fixture.Read(c.Data, "replaced/objects.json"), "d2FsbnV0", "Y2hhbmdlZA==")

	// Proa 63b45cc wrote this one, with two claims.
	s.Contains(s.proa("restore", "testdata/format1-backup.tar.zst", "--contents"), "consistent")
	s.fails("Widget.example.com one", "restore", "testdata/format1-backup.tar.zst", "--namespace", "shop", "--as", "old", "--allow-partial")
	s.Kubectl("-n", "old", "get", "configmap", "by-63b45cc")
	if rows := glob(t, c.Data+"/storage/*/row"); len(rows) != 3 {
		t.Errorf("got %v, want one row of this cluster and two of the old one", rows)
	}
}
