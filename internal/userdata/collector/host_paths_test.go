package collector

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/userdata/archive"
)

const excludes = "backup.velero.io/backup-volumes-excludes"

func writing(path string, mount v1.VolumeMount, kind v1.HostPathType) v1.PodTemplateSpec {
	mount.Name = "v"
	return v1.PodTemplateSpec{Spec: v1.PodSpec{
		Volumes:    []v1.Volume{{Name: "v", VolumeSource: v1.VolumeSource{HostPath: &v1.HostPathVolumeSource{Path: path, Type: &kind}}}},
		Containers: []v1.Container{{VolumeMounts: []v1.VolumeMount{mount}}},
	}}
}

func named(name, owner string) metav1.ObjectMeta {
	meta := metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name)}
	if owner != "" {
		meta.OwnerReferences = []metav1.OwnerReference{{UID: types.UID(owner), Controller: new(true)}}
	}
	return meta
}

func states(records []archive.Record) string {
	var all []string
	for _, c := range records {
		all = append(all, fmt.Sprint(c.Volume, " ", c.State))
	}
	return strings.Join(all, ", ")
}

func TestOnlyWritablePathsWithDataAreNamed(t *testing.T) {
	for _, c := range []struct {
		path  string
		mount v1.VolumeMount
		kind  v1.HostPathType
		want  string
	}{
		{path: "/var/lib/ledger/", want: "/var/lib/ledger"},
		{path: "/var/lib/ledger", mount: v1.VolumeMount{ReadOnly: true}},
		{path: "/var/lib", mount: v1.VolumeMount{SubPath: "ledger"}, want: "/var/lib/ledger"},
		{path: "/var", mount: v1.VolumeMount{SubPath: "log"}},
		{path: "/srv", mount: v1.VolumeMount{SubPathExpr: "$(POD)"}, want: "/srv"},
		{path: "/", want: "/"},
		{path: "/tmp/data", want: "/tmp/data"},
		{path: "/var/logbook", want: "/var/logbook"},
		{path: "/etc/shop/db.sqlite", kind: v1.HostPathFileOrCreate, want: "/etc/shop/db.sqlite"},
		{path: "/var/lib/docker/volumes/db", want: "/var/lib/docker/volumes/db"},
		{path: "/dev/sdb", kind: v1.HostPathBlockDev, want: "/dev/sdb"},
		{path: "/var/log"},
		{path: "/var/log/pods"},
		{path: "/var/run/agent"},
		{path: "/var/lib/kubelet/plugins"},
		{path: "/etc/localtime"},
		{path: "/opt/agent/api", kind: v1.HostPathSocket},
	} {
		template := writing(c.path, c.mount, c.kind)
		records := HostPathsOnAgent([]*v1.Pod{{ObjectMeta: named("db", ""), Spec: template.Spec}})
		if got := strings.TrimSuffix(states(records), " missing"); got != c.want || (CheckSupported(records) != nil) != (c.want != "") {
			t.Errorf("%+v: got %+v, want %q", c, records, c.want)
		}
	}
}

func TestAWorkloadIsNamedOnceAndCanExcludeItsPath(t *testing.T) {
	excluded := map[string]string{excludes: "cache, v"}
	labelled := map[string]string{"velero.io/exclude-from-backup": "true"}
	for name, c := range map[string]struct {
		edit func(deployment, pod, other *workload)
		want string
	}{
		"by default":           {func(_, _, _ *workload) {}, "/data missing"},
		"the workload":         {func(d, _, _ *workload) { d.Annotations = excluded }, "/data excluded"},
		"its template":         {func(d, _, _ *workload) { d.template.Annotations = excluded }, "/data excluded"},
		"its label":            {func(d, _, _ *workload) { d.Labels = labelled }, "/data excluded"},
		"only one of its pods": {func(_, p, _ *workload) { p.Annotations = excluded }, "/data missing"},
		"another writer": {func(d, _, other *workload) {
			d.Annotations = excluded
			other.OwnerReferences = nil
		}, "/data excluded, /data missing"},
	} {
		template := writing("/data", v1.VolumeMount{}, "")
		all := []workload{
			{"deployment", named("db", ""), template}, {"pod", named("a", "new"), template}, {"pod", named("b", "new"), template},
			{"replicaset", named("new", "db"), template}, {"replicaset", named("old", "db"), writing("/earlier", v1.VolumeMount{}, "")},
		}
		c.edit(&all[0], &all[1], &all[2])
		if got := states(hostPathRecords(all, adviseOnServer)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTheAdviceKeepsOtherExclusionsAndRepeatsNoShellCode(t *testing.T) {
	w := workload{"cronjob", named("report", ""), writing("/data", v1.VolumeMount{}, "")}
	w.Annotations = map[string]string{excludes: "cache,$(id)"}
	want := "`kubectl -n shop annotate --overwrite cronjob/report " + excludes + "=cache,v`"
	if got := hostPathRecords([]workload{w}, adviseOnServer); len(got) != 1 || !strings.HasSuffix(got[0].Reason, want) {
		t.Errorf("got %+v, want the advice %s", got, want)
	}
}

func TestOnlyTheClaimsOfPodsAreEphemeral(t *testing.T) {
	claims := []v1.PersistentVolumeClaim{{ObjectMeta: named("scratch", "a")}, {ObjectMeta: named("data", "b")}}
	claims[0].OwnerReferences[0].APIVersion, claims[0].OwnerReferences[0].Kind = "v1", "Pod"
	claims[1].OwnerReferences[0].APIVersion, claims[1].OwnerReferences[0].Kind = "apps/v1", "StatefulSet"
	records := []archive.Record{{Namespace: "shop", Name: "scratch"}, {Namespace: "shop", Name: "data"}, {}}
	markEphemeral(records, claims)
	if !records[0].Ephemeral || records[1].Ephemeral || records[2].Ephemeral {
		t.Errorf("got %+v, want only the first to be ephemeral", records)
	}
}
