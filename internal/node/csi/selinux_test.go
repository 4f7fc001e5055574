package csi

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/yaml"
)

const baseLabel = "system_u:object_r:container_file_t:s0"

func TestChooseLabelling(t *testing.T) {
	const (
		level = `securityContext: {seLinuxOptions: {level: "s0:c1,c2"}}`
		other = `securityContext: {seLinuxOptions: {user: u, type: spc_t, level: "s0:c3"}}`
	)
	mounted, recursive := labelling{Context: baseLabel + ":c1,c2"}, labelling{Recursive: true}
	for name, c := range map[string]struct {
		pod, volume, driver string
		records             map[string]labelling // by pod
		disabled            bool
		want                labelling
		wantErr             string
	}{
		"the pod's level":          {pod: level, want: mounted},
		"the container's options":  {pod: level + `, containers: [{volumeMounts: [{name: a}], ` + other + `}]`, want: labelling{Context: "u:object_r:container_file_t:s0:c3"}},
		"an inherited level":       {pod: level + `, containers: [{volumeMounts: [{name: a}], securityContext: {seLinuxOptions: {type: spc_t}}}]`, want: mounted},
		"an unrelated container":   {pod: level + `, initContainers: [{volumeMounts: [{name: scratch}], ` + other + `}]`, want: mounted},
		"two labels, by two names": {pod: level + `, initContainers: [{volumeMounts: [{name: b}], ` + other + `}]`, wantErr: "multiple SELinux labels"},
		"no options":               {want: recursive},
		"no level":                 {pod: `securityContext: {seLinuxOptions: {type: spc_t}}`, want: recursive},
		"Recursive":                {pod: `securityContext: {seLinuxChangePolicy: Recursive, seLinuxOptions: {level: s0}}`, want: recursive},
		"a quote":                  {pod: `securityContext: {seLinuxOptions: {level: 's0",suid,x="'}}`, wantErr: "invalid SELinux options"},
		"no SELinux":               {pod: level, disabled: true},
		"no support in the driver": {pod: level, driver: `seLinuxMount: false`, want: recursive},
		"a block volume":           {pod: level, volume: `volumeMode: Block`},
		"context in mountOptions":  {pod: level, volume: `mountOptions: ["noatime,context=x"]`, want: recursive},
		"shared with its equal":    {pod: level, records: map[string]labelling{"other": mounted}, want: mounted},
		"mounted without a label":  {pod: level, records: map[string]labelling{"other": recursive}, wantErr: "conflicting SELinux labels"},
		"mounted with a label":     {records: map[string]labelling{"other": mounted}, wantErr: "conflicting SELinux labels"},
		"a retry":                  {pod: level, driver: `seLinuxMount: false`, records: map[string]labelling{"own": mounted}, want: mounted},
	} {
		t.Run(name, func(t *testing.T) {
			v, object := &Volume{Pod: &v1.Pod{}, Persistent: &v1.PersistentVolume{}}, &storagev1.CSIDriver{}
			decode(t, &v.Pod.Spec, `containers: [{volumeMounts: [{name: a}]}], volumes: [{name: scratch},
				{name: a, persistentVolumeClaim: {claimName: data}}, {name: b, persistentVolumeClaim: {claimName: data}}]`, c.pod)
			decode(t, &v.Persistent.Spec, `claimRef: {name: data}, csi: {driver: d, volumeHandle: h}`, c.volume)
			decode(t, &object.Spec, cmp.Or(c.driver, `seLinuxMount: true`))
			m := &Manager{cfg: Config{Pods: t.TempDir()}, fileLabel: func() (string, error) {
				if c.disabled {
					return "", nil
				}
				return baseLabel, nil
			}}
			dir := func(pod string) string { return filepath.Join(m.cfg.Pods, pod, "volumes", PluginDir, "pv") }
			for pod, label := range c.records {
				if err := writeRecord(dir(pod), record{Driver: "d", Handle: "h", labelling: label}); err != nil {
					t.Fatal(err)
				}
			}
			got, err := m.chooseLabelling(v, object, dir("own"))
			if got != c.want || (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("got %+v, %v; want %+v, %s", got, err, c.want, c.wantErr)
			}
		})
	}
}

func TestACorruptRecordDoesNotMatterToRelabellingWithoutSELinux(t *testing.T) {
	dir, m := t.TempDir(), &Manager{fileLabel: func() (string, error) { return "", nil }}
	if err := os.WriteFile(filepath.Join(dir, recordFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if relabel, err := m.needsRelabel(&Volume{}, dir); relabel || err != nil {
		t.Errorf("got %t, %v", relabel, err)
	}
}

// decode applies the fields of each YAML flow mapping in turn.
func decode(t *testing.T, into any, mappings ...string) {
	t.Helper()
	for _, fields := range mappings {
		if err := yaml.UnmarshalStrict([]byte("{"+fields+"}"), into); err != nil {
			t.Fatal(err)
		}
	}
}
