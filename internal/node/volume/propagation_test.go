package volume

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/node/hostdirs"
)

func mustMount(t *testing.T, dir string, propagation uintptr) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Fatalf("this test needs root: %v", err)
	}
	if err := unix.Mount("", dir, "", propagation, ""); err != nil {
		t.Fatal(err)
	}
}

func TestRemovingASubPathKeepsTheHostsMountsBelowIt(t *testing.T) {
	const target = subPathsFolder + "/host/c/0"
	for name, remove := range map[string]func(dirs hostdirs.Dirs, podDir, host string) error{
		"pod deleted":  func(_ hostdirs.Dirs, podDir, _ string) error { return removeVolumes(podDir) },
		"cluster down": func(dirs hostdirs.Dirs, _, _ string) error { return dirs.Remove() },
		"source changed": func(_ hostdirs.Dirs, podDir, host string) error {
			return pinSubPath(host, "other", podDir, target)
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			mustMount(t, root, unix.MS_PRIVATE)
			t.Cleanup(func() { _ = unix.Unmount(root, unix.MNT_DETACH) })
			at := func(path string) string { return filepath.Join(root, path) }
			mustMount(t, at("host"), unix.MS_SHARED) // as systemd mounts everything
			mustMount(t, at("host/sub/early"), unix.MS_SHARED)
			dirs := hostdirs.Dirs{
				Root: root, Pods: at("pods"), Plugins: at("a"), Registry: at("b"), DevicePlugins: at("c"), PodResources: at("d"),
				PodsAPI: at("e"), PodLogs: at("f"), ContainerLogs: at("g"), Lock: at("lock"),
			}
			if err := dirs.Provide(); err != nil {
				t.Fatal(err)
			}
			if err := pinSubPath(at("host"), "sub", at("pods/uid"), target); err != nil {
				t.Fatal(err)
			}
			mustMount(t, at("host/sub/late"), unix.MS_SHARED)

			if err := remove(dirs, at("pods/uid"), at("host")); err != nil {
				t.Fatal(err)
			}
			for _, dir := range []string{"host/sub/early", "host/sub/late"} {
				if is, err := mounted(at(dir)); err != nil || !is {
					t.Errorf("%s is no longer mounted: %v", dir, err)
				}
			}
			left, err := mountinfo.GetMounts(mountinfo.PrefixFilter(root))
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range left {
				if strings.Contains(m.Mountpoint, target) && m.Root != "/other" {
					t.Errorf("%s is still mounted", m.Mountpoint)
				}
			}
		})
	}
}

func TestNestedMountPointsNeedLinearWork(t *testing.T) {
	pod := podWith(configMapVolume("config", "cm"))
	c := &v1.Container{}
	var mounts []*runtimeapi.Mount
	const count = 1000
	for i := range count {
		c.VolumeMounts = append(c.VolumeMounts, v1.VolumeMount{Name: "config"})
		mounts = append(mounts, &runtimeapi.Mount{ContainerPath: "/etc//" + strconv.Itoa(i)}) // cleaning it allocates
	}
	allocations := testing.AllocsPerRun(1, func() {
		if err := makeNestedMountPoints(pod, c, mounts); err != nil {
			t.Error(err)
		}
	})
	if allocations > 20*count {
		t.Errorf("%v allocations for %d mounts", allocations, count)
	}
}

func TestMountPathIsBounded(t *testing.T) {
	r := newRig(t)
	pod := podWith(volumeOf("disk", v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}))
	c := &pod.Spec.Containers[0]
	c.VolumeMounts[0].MountPath = strings.Repeat("/a", maxPathLength)
	r.setup(pod)
	if _, err := r.m.Mounts(context.Background(), pod, c, nil); err == nil || !strings.Contains(err.Error(), "mountPath") {
		t.Errorf("got %v, want an error about mountPath", err)
	}
}
