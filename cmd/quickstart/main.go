// Command quickstart is the web server of the quickstart pod. It shows the pod's identity and ConfigMap. Flags make it
// start late, fail its probes or hold memory, to demonstrate how the cluster reacts.
//
//	GET /         pod details as HTML, text or JSON, depending on the Accept header
//	GET /healthz  200, or 500 once --fail-after has passed
//	GET /readyz   200, or 503 during shutdown or once --fail-after has passed
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

type options struct {
	port       int
	startDelay time.Duration
	failAfter  time.Duration
	holdMemory size
	configDir  string
	infoDir    string
}

func main() {
	var o options
	flag.IntVar(&o.port, "port", 8080, "port to listen on")
	flag.DurationVar(&o.startDelay, "start-delay", 0, "wait this long before listening, to simulate a slow start")
	flag.DurationVar(&o.failAfter, "fail-after", 0, "fail /healthz and /readyz after this long; 0 = never")
	flag.Var(&o.holdMemory, "hold-memory", "memory to allocate and hold, such as 64Mi")
	flag.StringVar(&o.configDir, "config", "/etc/quickstart", "directory with the ConfigMap's values")
	flag.StringVar(&o.infoDir, "podinfo", "/etc/podinfo", "directory with the pod's labels, from a downwardAPI volume")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if err := run(ctx, o); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, o options) error {
	held := hold(int64(o.holdMemory))
	defer runtime.KeepAlive(held)
	if o.startDelay > 0 {
		log.Printf("starting, listening in %s", o.startDelay)
		select {
		case <-time.After(o.startDelay):
		case <-ctx.Done():
			return nil
		}
	}
	s := &server{options: o, began: time.Now()}
	srv := &http.Server{Addr: ":" + strconv.Itoa(o.port), Handler: s.routes(), ReadHeaderTimeout: 10 * time.Second}
	listener, err := net.Listen("tcp", srv.Addr)
	if err != nil {
		return err
	}
	failed := make(chan error, 1)
	go func() { failed <- srv.Serve(listener) }()
	log.Printf("listening on %s", srv.Addr)
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	log.Print("stopping: draining in-flight requests")
	s.stopping.Store(true)
	grace, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return srv.Shutdown(grace)
}

// hold allocates n bytes and writes to every page, so that they count as used.
func hold(n int64) []byte {
	if n == 0 {
		return nil
	}
	b := make([]byte, n)
	for i := 0; i < len(b); i += os.Getpagesize() {
		b[i] = 1
	}
	log.Printf("holding %d bytes of memory", n)
	return b
}

// size is a number of bytes in the format of Kubernetes quantities.
type size int64

func (s *size) String() string { return strconv.FormatInt(int64(*s), 10) }

// Set implements flag.Value.
func (s *size) Set(text string) error {
	factor := int64(1)
	for suffix, f := range map[string]int64{"Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "k": 1e3, "M": 1e6, "G": 1e9} {
		if rest, ok := strings.CutSuffix(text, suffix); ok {
			text, factor = rest, f
			break
		}
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return fmt.Errorf("want a number of bytes like 64Mi")
	}
	*s = size(n * factor)
	return nil
}
