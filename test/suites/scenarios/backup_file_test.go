package scenarios

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/proa-project/proa/test/lib/fixture"
)

// idleWriters has a workload of each kind that writes to a hostPath, and has no pod now.
const idleWriters = `
apiVersion: v1
kind: List
items:
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: idle}
  spec:
    replicas: 0
    selector: &selector {matchLabels: {app: idle}}
    template: &template
      metadata: {labels: {app: idle}}
      spec: &spec
        volumes: [{name: v, hostPath: {path: /srv/ledger}}, {name: log, hostPath: {path: /var/log}}]
        containers: [{name: c, image: "busybox:1.28", volumeMounts: [{name: v, mountPath: /v}, {name: log, mountPath: /log}]}]
- {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: idle}, spec: {replicas: 0, selector: *selector, template: *template}}
- {apiVersion: v1, kind: ReplicationController, metadata: {name: idle}, spec: {replicas: 0, template: *template}}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: idle}
  spec: {replicas: 0, selector: {matchLabels: {app: bare}}, template: {metadata: {labels: {app: bare}}, spec: *spec}}
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: idle}
  spec: {selector: *selector, template: {metadata: {labels: {app: idle}}, spec: {<<: *spec, nodeSelector: {absent: label}}}}
- {apiVersion: batch/v1, kind: Job, metadata: {name: idle}, spec: &job {suspend: true, template: {spec: {<<: *spec, restartPolicy: Never}}}}
- {apiVersion: batch/v1, kind: CronJob, metadata: {name: idle}, spec: {schedule: "@yearly", jobTemplate: {spec: *job}}}
`

func TestTheAdviceExcludesTheHostPathsOfIdleWorkloads(t *testing.T) {
	s := fixture.Alone(t)
	s.Apply(idleWriters)
	file := filepath.Join(t.TempDir(), "backup")
	out, err := s.Cluster.Proa(t.Context(), "backup", file)
	commands := regexp.MustCompile("/srv/ledger: .*`kubectl (.*)`").FindAllStringSubmatch(out, -1)
	if err == nil || len(commands) != 7 || strings.Contains(out, "/var/log") {
		t.Fatalf("got %v, want a failure that names /srv/ledger for 7 workloads:\n%s", err, out)
	}

	for _, command := range commands {
		s.Kubectl(strings.Fields(command[1])...)
	}
	s.Proa(s.Cluster, "backup "+file, "7 excluded")
}

func TestBackupsAreEncryptedForTheClustersRecipients(t *testing.T) {
	s, dir := fixture.Alone(t), t.TempDir()
	file, keyFile := filepath.Join(dir, "backup"), filepath.Join(t.TempDir(), "key")
	key, err := age.GenerateX25519Identity()
	s.Check(err)
	s.Check(os.WriteFile(keyFile, []byte(key.String()), 0o600))

	s.Check(os.WriteFile(filepath.Join(s.Cluster.Data, "s3.yaml"), []byte("secretAccessKey: a"), 0o600))
	s.ProaFails(s.Cluster, "backup "+file, "s3.yaml", "--recipients none")
	s.ProaFails(s.Cluster, "backup -", "s3.yaml")
	s.Proa(s.Cluster, "backup --recipients none "+file)

	s.Proa(s.Cluster, "up --backup-recipients "+key.Recipient().String())
	s.Proa(s.Cluster, "backup -", "age-encryption.org/")
	for range 3 {
		s.Proa(s.Cluster, "backup "+file, "is encrypted")
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("three equal backups have left %v", files)
	}
	s.ProaFails(s.Cluster, "restore --contents "+file, "--identity")
	s.Proa(s.Cluster, "restore --contents "+file+" --identity "+keyFile, "kube-system")
}

func TestAnAgentsBackupIsEncryptedAndNamesHostPaths(t *testing.T) {
	fixture.ParallelUnlessWireGuard(t)
	s, _, agent := fixture.TwoNodes(t)
	key, err := age.GenerateX25519Identity()
	s.Check(err)
	data, dir := t.TempDir(), t.TempDir()
	volumes := "  volumes: [{name: v, hostPath: {path: " + data + ", type: DirectoryOrCreate}}]"
	s.Apply(fixture.Busybox("far", fixture.Shell, fixture.On("second", volumes)) + "    volumeMounts: [{name: v, mountPath: /v}]\n")
	s.Ready("far")
	s.ProaFails(agent, "backup "+dir+"/backup", data+" on node second", "backup-volumes-excludes=v")

	s.Kubectl("annotate", "pod/far", "backup.velero.io/backup-volumes-excludes=v")
	s.Proa(s.Cluster, "up --backup-recipients "+key.Recipient().String())
	s.Until("the agent knows the exclusion and the recipients", func() bool {
		out, err := agent.Proa(t.Context(), "backup", dir+"/backup")
		return err == nil && strings.Contains(out, "is encrypted")
	})

	s.Proa(s.Cluster, "down")
	s.Proa(agent, "backup "+dir+"/alone", "is encrypted")
	s.Contains(fixture.Read(dir, "alone"), "age-encryption.org/")
}
