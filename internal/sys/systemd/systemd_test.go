package systemd

import (
	"net"
	"os"
	"path/filepath"
	"testing"
)

func TestNotify(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	n := TakeNotifier()
	if left := os.Getenv("NOTIFY_SOCKET"); left != "" {
		t.Errorf("processes that are started later would see %s", left)
	}
	if err := n.Notify("READY=1", "STATUS=fine"); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 100)
	if got, err := l.Read(buf); err != nil || string(buf[:got]) != "READY=1\nSTATUS=fine" {
		t.Errorf("got %q, %v", buf[:got], err)
	}
	if err := TakeNotifier().Notify("READY=1"); err != nil {
		t.Errorf("without a service manager: %v", err)
	}
}

func TestCommand(t *testing.T) {
	got := Command("/opt/my tools/proa", "server", `--node-labels=a="b\c"`, "--x=100%$HOME")
	if want := `"/opt/my tools/proa" "server" "--node-labels=a=\"b\\c\"" "--x=100%%$$HOME"`; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
