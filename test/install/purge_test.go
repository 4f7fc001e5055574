package install

import (
	"context"
	"os"
	"os/exec"
	"testing"
)

func TestPackagePurgeDeletesOnlyTheCluster(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root for a mount namespace")
	}
	private := shell(func(ctx context.Context, script string) *exec.Cmd {
		return exec.CommandContext(ctx, "unshare", "--mount", "sh", "-c", script)
	})
	for name, c := range map[string]struct{ setup, want string }{
		"a cluster":              {"echo '# header' >.proa", "^deleted\n$"},
		"an older cluster":       {"touch cluster.json", "^deleted\n$"},
		"no cluster":             {"true", "no cluster\nkept"},
		"files that predate it":  {`echo '"dir"' >.proa`, "other files.*\nkept"},
		"a volume that is bound": {"touch .proa; mount --bind dir dir", "in use\nkept"},
	} {
		t.Run(name, func(t *testing.T) {
			private.expect(t, c.want, `mount -t tmpfs tmpfs /var/lib; mount -t tmpfs tmpfs /run
				data='/var/lib/a disk'; mkdir -p "$data/dir"; echo kept >"$data/dir/file"; ln -s "$data" /var/lib/proa
				(cd "$data"; `+c.setup+`)
				sh ../../packaging/postremove.sh purge
				if [ -z "$(ls -A /var/lib)" ]; then echo deleted; else cat "$data/dir/file"; fi`)
		})
	}
}
