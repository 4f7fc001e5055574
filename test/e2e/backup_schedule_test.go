package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/proa-project/proa/internal/cluster/state/control"
)

func TestScheduledBackupHasTheVolumesOfAnAgent(t *testing.T) {
	s, first, agent := twoNodes(t)
	for name, node := range map[string]string{"near": first, "far": "second"} {
		s.apply(`{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "` + name + `", "namespace": "default"},
"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}`)
		volumes := "  volumes: [{name: v, persistentVolumeClaim: {claimName: " + name + "}}]"
		s.apply(busybox(name, shell, on(node, volumes)) + "    volumeMounts: [{name: v, mountPath: /v}]\n")
		s.ready(name)
		s.kubectl("exec", name, "--", "sh", "-c", "head -c 8000000 /dev/urandom >/v/rows; echo "+name+" >/v/file")
	}

	dir := t.TempDir()
	proaOn(t, s.cluster, "up", "--backup-to", dir, "--backup-recipients", "none", "--backup-interval", "3s", "--backup-keep", "last=2,daily=1")
	s.until("a complete backup uploads little", func() bool {
		var status control.Status
		out, _ := s.cluster.Proa(t.Context(), "status", "-o", "json")
		if json.Unmarshal([]byte(out), &status) != nil || status.Backup == nil {
			return false
		}
		return status.Backup.Volumes && status.Backup.Size > 16e6 && status.Backup.Uploaded < 1e6
	})

	proaOn(t, agent, "down", "--purge")
	proaOn(t, s.cluster, "down", "--purge")
	copied := filepath.Join(t.TempDir(), "copy")
	s.check(os.CopyFS(copied, os.DirFS(dir)))
	complete, _ := filepath.Glob(copied + "/proa_*_volumes.tar.zst")
	s.contains(proaOn(t, s.cluster, "restore", copied, "--list"), complete[0])
	proaOn(t, s.cluster, "restore", complete[0])
	proaOn(t, agent, "restore", complete[0], "--volumes", "--node", "second")

	for data, want := range map[string]string{s.cluster.Data: "near\n", agent.Data: "far\n"} {
		found, _ := filepath.Glob(data + "/storage/*/file")
		if len(found) != 1 || read(filepath.Dir(found[0]), "file") != want || len(read(filepath.Dir(found[0]), "rows")) != 8e6 {
			t.Errorf("%s has %v, want only the volume with %q", data, found, want)
		}
	}
}

// awaitScheduledBackup returns the status once the schedule has a backup that is not the given one.
func awaitScheduledBackup(s *session, after string) control.Backup {
	var status control.Status
	s.until("there is a new scheduled backup", func() bool {
		out, _ := s.cluster.Proa(s.Context(), "status", "-o", "json")
		return json.Unmarshal([]byte(out), &status) == nil && status.Backup != nil && status.Backup.Last != "" && status.Backup.Last != after
	})
	return *status.Backup
}

func TestScheduledBackupsWithoutVolumesAcrossRestores(t *testing.T) {
	s := alone(t)
	dir := t.TempDir()
	proaOn(t, s.cluster, "up", "--backup-to", dir, "--backup-recipients", "none")
	original := awaitScheduledBackup(s, "")
	if files, _ := filepath.Glob(dir + "/*"); len(files) != 1 || original.Repository != "" {
		t.Errorf("got %v and the repository %q, want one object for a cluster without volumes", files, original.Repository)
	}

	// A restore in place takes over by itself.
	proaOn(t, s.cluster, "down")
	proaOn(t, s.cluster, "restore", dir)
	proaOn(t, s.cluster, "up")
	restored := awaitScheduledBackup(s, original.Last)

	// So does a recovery.
	proaOn(t, s.cluster, "recover", "--force")
	successor := awaitScheduledBackup(s, restored.Last)

	// One on an empty host may be a rehearsal.
	proaOn(t, s.cluster, "down", "--purge")
	s.contains(proaOn(t, s.cluster, "restore", dir), successor.Last, "--take-over")
	proaOn(t, s.cluster, "up")
	provisional := awaitScheduledBackup(s, successor.Last)
	s.contains(proaOn(t, s.cluster, "status"), "its backups are provisional")
	proaOn(t, s.cluster, "down")
	if out, err := s.cluster.Proa(t.Context(), "restore", dir); err == nil {
		t.Fatalf("a restore has chosen by itself: %s", out)
	} else {
		s.contains(out+err.Error(), "confirmed:    "+successor.Last, "provisional:  "+provisional.Last)
	}

	proaOn(t, s.cluster, "backup", dir, "--take-over")
	s.contains(proaOn(t, s.cluster, "restore", dir), "The latest backup is "+provisional.Last)
}
