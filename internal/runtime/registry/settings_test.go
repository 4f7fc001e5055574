package registry

import (
	"net"
	"testing"

	"github.com/proa-project/proa/internal/config/layout"
)

func TestOnlyANewRegistryMovesToAnotherPort(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	taken := other.Addr().(*net.TCPAddr).Port
	r, err := Open(Config{Layout: layout.Layout{Data: t.TempDir()}, Port: taken})
	if err != nil {
		t.Fatal(err)
	}
	try := func() int {
		listeners, port, _ := listen(r.config)
		listeners.Close()
		return port
	}
	if port := try(); port != 0 {
		t.Errorf("with a chosen port, it listens at %d", port)
	}
	if r.config.AnyPort = true; try() <= taken {
		t.Error("a new registry finds no port")
	}
	if err := writeNumber(r.config.Layout, portFile, taken); err != nil || try() != 0 {
		t.Errorf("it leaves its previous port, or: %v", err)
	}
}
