package hostdirs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/mounts"
)

const anyNamespace = "/proc/self/ns/net"

// privateHost is like a host without systemd, whose mounts do not propagate.
func privateHost(t *testing.T) (root string) {
	hosttest.NeedRoot(t)
	root = t.TempDir()
	must(t, unix.Mount("tmpfs", root, "tmpfs", 0, ""))
	t.Cleanup(func() { must(t, unix.Unmount(root, unix.MNT_DETACH)) })
	must(t, unix.Mount("", root, "", unix.MS_PRIVATE, ""))
	return root
}

func sharedHost(t *testing.T) (root string) {
	root = privateHost(t)
	must(t, setShared(root))
	return root
}

func isNamespace(path string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(path, &stat) == nil && stat.Type == unix.NSFS_MAGIC
}

func TestNodesRemoveOnlyTheirOwnNamespaces(t *testing.T) {
	root := sharedHost(t)
	first, second := Runtime{Root: root, Run: root + "/a", ID: "a"}, Runtime{Root: root, Run: root + "/b", ID: "b"}
	touch(t, root+NetNS+"/cni-1")
	touch(t, root+NetNS+"/proa-a-stale")
	must(t, first.Prepare())

	for _, r := range []Runtime{first, first, second} {
		for _, sandbox := range []string{"1", "2"} {
			if path, err := r.Publish(sandbox, anyNamespace); err != nil || !isNamespace(path) {
				t.Fatalf("got %s, %v", path, err)
			}
		}
	}
	// The first `ip netns add` of a host does this.
	must(t, errors.Join(unix.Mount(root+NetNS, root+NetNS, "", unix.MS_BIND|unix.MS_REC, ""), second.Prepare()))
	must(t, errors.Join(second.Withdraw("1"), second.Withdraw("1"), first.Remove()))

	left, err := filepath.Glob(root + NetNS + "/*")
	if want := []string{root + NetNS + "/cni-1", root + NetNS + "/proa-b-2"}; err != nil || !slices.Equal(left, want) {
		t.Errorf("got %v, %v", left, err)
	}
}

func TestTheNamespaceDirectoryIsRemovedWithItsMount(t *testing.T) {
	root := privateHost(t)
	var nodes errgroup.Group
	for i := range 16 {
		nodes.Go(Runtime{Root: root, Run: fmt.Sprint(root, "/", i), ID: fmt.Sprint(i)}.Prepare)
	}
	must(t, nodes.Wait())
	if on, err := mounts.Containing(root + NetNS); err != nil || !mounts.Propagates(on, false) {
		t.Fatalf("got %v, %v, want a shared mount", on, err)
	}

	Runtime{Root: root, Run: root + "/last", ID: "last"}.RemoveMountPoints()
	if left, err := os.ReadDir(root + "/run"); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v, want an empty directory", left, err)
	}
}

func TestTheNamespaceDirectoryStaysWhileOthersUseIt(t *testing.T) {
	root := privateHost(t)
	r, foreign := Runtime{Root: root, Run: root + "/a", ID: "a"}, root+NetNS+"/cni-1"
	must(t, r.Prepare())
	touch(t, foreign)
	must(t, unix.Mount(anyNamespace, foreign, "", unix.MS_BIND, ""))

	r.RemoveMountPoints()
	if !isNamespace(foreign) {
		t.Fatal("the namespace of other software is gone")
	}

	must(t, unpin([]string{foreign}))
	r.RemoveMountPoints()
	if left, err := os.ReadDir(root + "/run"); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v, want an empty directory", left, err)
	}
}

func TestAHiddenMountDoesNotKeepTheNamespaceDirectoryPrivate(t *testing.T) {
	root := privateHost(t)
	must(t, errors.Join(makeShared(root+NetNS, 0o755), unix.Mount("tmpfs", root+"/run", "tmpfs", 0, "")))

	must(t, Runtime{Root: root, Run: root + "/a", ID: "a"}.Prepare())
	if on, err := mounts.Containing(root + NetNS); err != nil || !mounts.Propagates(on, false) {
		t.Errorf("got %v, %v, want a shared mount", on, err)
	}
}

func TestAHiddenSelfBindIsNotUnmounted(t *testing.T) {
	root := privateHost(t)
	must(t, errors.Join(makeShared(root+NetNS, 0o755), unix.Mount("tmpfs", root+"/run", "tmpfs", 0, "")))
	must(t, undoShared(root+NetNS, 0))
}

func TestTheMountOfIPNetnsStays(t *testing.T) {
	root := privateHost(t)
	r := Runtime{Root: root, Run: root + "/a", ID: "a"}
	must(t, errors.Join(makeShared(root+NetNS, 0o755), r.ProvideSocket(), r.Prepare(), r.Remove()))

	r.RemoveMountPoints()
	if mounted, err := mountinfo.Mounted(root + NetNS); !mounted {
		t.Errorf("the mount is gone: %v", err)
	}
}

func TestNodeWithItsOwnRootHasTheNamespaceUnderTheSameName(t *testing.T) {
	for _, covered := range []bool{false, true} {
		root := sharedHost(t)
		r := Runtime{Root: root, Run: root + "/a", ID: "a", OwnRoot: true}
		own, _, err := r.Sources()
		must(t, errors.Join(err, r.Prepare()))
		if covered {
			must(t, r.Cover())
		}

		path, err := r.Publish("1", anyNamespace)
		if err != nil || !isNamespace(filepath.Join(own, filepath.Base(path))) {
			t.Errorf("covered=%v: got %s, %v", covered, path, err)
		}
		must(t, r.Withdraw("1"))
		if left, _ := os.ReadDir(own); len(left) > 0 || fspath.Exists(path) {
			t.Errorf("covered=%v: %v is left", covered, left)
		}
	}
}

func TestOnlyItsProviderRemovesTheSocket(t *testing.T) {
	root := sharedHost(t)
	first, second := Runtime{Root: root, Run: root + "/a", ID: "a"}, Runtime{Root: root, Run: root + "/b", ID: "b"}
	must(t, errors.Join(first.ProvideSocket(), first.ProvideSocket()))
	touch(t, first.Socket())

	if own, other := first.CheckSocket(), second.CheckSocket(); own != nil || other == nil {
		t.Errorf("got %v and %v, want an error only for the second node", own, other)
	}

	socket := filepath.Join(root, CRI, CRISocket)
	if err := second.Remove(); err != nil || !fspath.Exists(socket) {
		t.Errorf("the socket is gone: %v", err)
	}
	if err := first.Remove(); err != nil || fspath.Exists(socket) {
		t.Errorf("the socket is left: %v", err)
	}
}

func TestTheSocketReplacesADeletedDirectory(t *testing.T) {
	root := sharedHost(t)
	r := Runtime{Root: root, Run: root + "/a", ID: "a"}
	must(t, errors.Join(r.ProvideSocket(), os.RemoveAll(r.Run), r.ProvideSocket()))
	touch(t, r.Socket())
	if !fspath.Exists(filepath.Join(root, CRI, CRISocket)) {
		t.Error("the socket is missing")
	}
}

func TestANodesOwnNamespaceDirectoryIsSmall(t *testing.T) {
	root := sharedHost(t)
	own, _, err := Runtime{Root: root, Run: root + "/a", ID: "a", OwnRoot: true}.Sources()
	must(t, err)
	if err := os.WriteFile(own+"/large", make([]byte, 2<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("got %v", err)
	}
}

func TestPublishRestoresALostNamespace(t *testing.T) {
	root := sharedHost(t)
	r := Runtime{Root: root, Run: root + "/a", ID: "a"}
	must(t, r.Prepare())
	path, err := r.Publish("1", anyNamespace)
	must(t, errors.Join(err, unix.Unmount(path, unix.MNT_DETACH)))
	if _, err := r.Publish("1", anyNamespace); err != nil || !isNamespace(path) {
		t.Errorf("got %v", err)
	}
}

func TestPluginsGetContainerdsPath(t *testing.T) {
	root := sharedHost(t)
	r := Runtime{Root: root, Run: root + "/a", ID: "a"}
	must(t, errors.Join(r.Prepare(), os.Mkdir(root+"/var", 0o755)))
	expect := func(want string) {
		t.Helper()
		if path, err := r.Publish("1", anyNamespace); path != root+want || !isNamespace(path) {
			t.Errorf("got %s, %v, want a namespace at %s", path, err, want)
		}
	}

	expect("/run/netns/proa-a-1")
	if r.CheckNamespaces() == nil {
		t.Error("the missing /var/run is not reported")
	}

	must(t, errors.Join(os.Symlink("../run", root+"/var/run"), r.CheckNamespaces()))
	expect("/var/run/netns/proa-a-1")

	// An earlier release has mounted the same file, so one call removes both.
	must(t, r.Withdraw("1"))
	if left, err := os.ReadDir(root + NetNS); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v, want an empty directory", left, err)
	}
}
