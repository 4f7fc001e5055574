package failover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/test/lib/requests"
	"github.com/proa-project/proa/test/lib/site"
	"github.com/proa-project/proa/test/lib/suite"
)

const (
	floatingIP = "198.18.7.100"
	// ingressLimit is how long requests through the Ingress may fail, and how long two hosts may hold the address.
	ingressLimit = 5 * time.Second
)

// floatingRoles are relative to the floating IP. Their pick functions move it as needed.
var floatingRoles = []role{
	{"holder", func(s *scene) *site.Host { return s.moveTo(s.others(s.leader())[0]) }},
	{"holder-and-leader", func(s *scene) *site.Host { return s.moveTo(s.leader()) }},
	{"leader", func(s *scene) *site.Host { s.moveTo(s.others(s.leader())[0]); return s.leader() }},
	{"server", func(s *scene) *site.Host { return s.others(s.moveTo(s.leader()))[0] }},
	{"agent", func(s *scene) *site.Host { return s.Agent }},
}

func TestIngressAtTheFloatingIP(t *testing.T) {
	for _, r := range floatingRoles {
		for _, e := range events {
			t.Run(r.name+"/"+e.name, func(t *testing.T) {
				s := newIngressScene(t)
				victim := r.pick(s)
				before := s.holder(floatingIP)
				web := s.client("the Ingress", s.Lab.Dial, "http://"+floatingIP+"/", "web.example")
				slow := requests.Start(s.Context(), s.Lab.Dial, "http://"+floatingIP+"/", "echo.example")

				began := time.Now()
				overlap := s.watchHolders()
				s.play(e, victim, ingressLimit, web)

				if longest := overlap(); longest > ingressLimit {
					s.Errorf("two hosts held the address for %v, want at most %v", longest, ingressLimit)
				}
				if failed := slow.Since(began).Failed(); e.kind == planned && len(failed) > 0 {
					s.Errorf("%d slow responses were cut short, want none; the first %v", len(failed), failed[0])
				}
				if after, moves := s.holder(floatingIP), e.silences && victim == before; (after != before) != moves {
					s.Errorf("the address was on %s and is on %s; want a move: %t", before.Name, after.Name, moves)
				}
			})
		}
	}
}

func TestTheFloatingIPWithoutProaOnItsHolder(t *testing.T) {
	s := newIngressScene(t)
	slow := requests.Start(s.Context(), s.Lab.Dial, "http://"+floatingIP+"/", "echo.example")

	for _, signal := range []string{"KILL", "STOP"} {
		s.Note("the address leaves a living host after SIG%s, without a failed request", signal)
		old, began := s.holder(floatingIP), time.Now()
		pid := s.PID(old)
		s.Must(old, fmt.Sprintf("kill -%s %d", signal, pid))
		s.awaitMove(old)
		s.watch(requests.Timeout)
		if failed := slow.Since(began).Failed(); len(failed) > 0 {
			s.Errorf("%d requests failed, want none; the first %v", len(failed), failed[0])
		}
		if signal == "STOP" {
			s.Must(old, fmt.Sprint("kill -CONT ", pid))
		}
		up(s, old)()
		s.AwaitOutput(old, "proa status", "1 may fail")
	}

	s.Note("the standby releases the address in a partition")
	old := s.holder(floatingIP)
	s.Must(old, fmt.Sprint("kill -9 ", s.PID(old)))
	overlap := s.watchHolders()
	s.Check(old.Drop(100, 100))
	s.awaitMove(old)
	if longest := overlap(); longest > ingressLimit {
		s.Errorf("two hosts held the address for %v, want at most %v", longest, ingressLimit)
	}
}

func TestAHostThatOnlyClientsReach(t *testing.T) {
	s := newIngressScene(t)
	s.Note("each server shows applications the client's address, and the agent serves too")
	for _, h := range s.Members() {
		s.Until("the Ingress responds on "+h.Name, func() error {
			seen, err := s.get("http://"+h.Addr.String()+"/", "echo.example")
			if err == nil && h.Server && !strings.Contains(seen, `"198.18.7.254"`) {
				err = fmt.Errorf("the application responds with %s, want the switch's address", seen)
			}
			return err
		})
	}

	// A firewall passes ARP, unlike the switch.
	for name, rule := range map[string]string{"IP packets": "ether type ip", "all frames": ""} {
		old := s.holder(floatingIP)
		s.Note("%s between %s and the other hosts are dropped", name, old.Name)
		health := "http://" + old.Addr.String() + ":10256/healthz"
		_, err := s.get(health, "")
		s.Check(err)

		s.Check(s.Lab.Shell(fmt.Sprintf(`nft 'table bridge cut { chain forward { type filter hook forward priority 0;
iifname "to-%[1]s" %[2]s drop; oifname "to-%[1]s" %[2]s drop; }; }'`, old.Name, rule)))
		s.watch(ingressLimit)
		if s.holder(floatingIP) == old {
			s.Errorf("%s still holds the address", old.Name)
		}
		if _, err := s.get("http://"+floatingIP+"/", "echo.example"); err != nil {
			s.Errorf("the Ingress does not respond: %v", err)
		}
		if _, err := s.get(health, ""); err == nil || !strings.Contains(err.Error(), "503") {
			s.Errorf("the health check of %s: got %v, want status 503", old.Name, err)
		}

		s.Check(s.Lab.Shell("nft delete table bridge cut"))
		s.Until("the health check passes", func() error { _, err := s.get(health, ""); return err })
		s.AwaitOutput(old, "proa status", "1 may fail")
		s.watch(ingressLimit)
	}
}

// traefikArchive has the ingress addon's image.
var traefikArchive = sync.OnceValues(func() ([]byte, error) {
	manifest, err := os.ReadFile(suite.Path("internal/controlplane/addons/ingress.yaml"))
	if err != nil {
		return nil, err
	}
	// /bin/true brings the dynamic loader, which ldd omits for a binary without libraries.
	layer, err := imagetest.Programs(suite.Path("bin/traefik/bin/traefik"), "/bin/true")
	if err != nil {
		return nil, err
	}
	layer[0].Path = "usr/local/bin/traefik"
	config := ocispec.ImageConfig{Entrypoint: []string{"traefik"}}
	built, err := imagetest.Build(imagetest.Image{Layers: []imagetest.Layer{layer}, Config: config, Plain: true})
	if err != nil {
		return nil, err
	}

	var archive bytes.Buffer
	err = built.WriteOCIArchive(&archive, string(regexp.MustCompile(`docker.io/library/traefik:\S+`).Find(manifest)))
	return archive.Bytes(), err
})

const echoManifest = `apiVersion: v1
kind: Service
metadata: {name: echo}
spec: {ports: [{port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: echo, labels: {kubernetes.io/service-name: echo}}
addressType: IPv4
ports: [{name: "", port: %d}]
endpoints: [{addresses: [%s], conditions: {ready: true}}]
`

// newIngressScene adds Traefik at the floating IP. Besides web.example, it serves echo.example from the switch.
func newIngressScene(t *testing.T) *scene {
	s := newScene(t, "--floating-ip", floatingIP, "--load-balancers", "public")
	archive, err := traefikArchive()
	s.Check(err)
	s.Check(os.WriteFile(s.Lab.Path(filepath.Join(s.Lab.Shared(), "traefik.tar")), archive, 0o600))
	for _, h := range s.Servers {
		s.Must(h, "proa image import traefik.tar")
	}
	s.Must(s.Servers[0], "proa up --addons ingress")

	listener, err := s.Lab.Listen()
	s.Check(err)
	server := &http.Server{Handler: http.HandlerFunc(echo), ReadHeaderTimeout: requests.Timeout}
	go func() { _ = server.Serve(listener) }() // returns when the server is closed
	t.Cleanup(func() { s.Check(server.Close()) })
	at := netip.MustParseAddrPort(listener.Addr().String())
	s.apply(fmt.Sprintf(echoManifest, at.Port(), at.Addr()))

	first := s.Servers[0]
	s.Retry(first, "kubectl create ingress all --rule=web.example/*=web:80 --rule=echo.example/*=echo:80")
	s.Retry(first, "kubectl -n proa-ingress wait deployment/traefik --for=jsonpath={.status.updatedReplicas}=3 --timeout=1m")
	s.Retry(first, "kubectl -n proa-ingress rollout status deployment/traefik --timeout=1m")
	s.AwaitOutput(first, "kubectl -n proa-ingress get pods -o wide", " m1 ", " m2 ", " m3 ")
	s.AwaitOutput(first, "kubectl get ingress all -o jsonpath={.status}", floatingIP)
	s.Until("the Ingress responds", func() error { _, err := s.get("http://"+floatingIP+"/", "echo.example"); return err })
	return s
}

// echo responds with the client's address, in two parts, so that some connections are always established.
func echo(w http.ResponseWriter, r *http.Request) {
	fmt.Fprint(w, `{"node": `)
	_ = http.NewResponseController(w).Flush() // the client notices a failure
	pace.Sleep(r.Context(), 400*time.Millisecond)
	fmt.Fprintf(w, "%q}", r.Header.Get("X-Forwarded-For"))
}

// get requests a page from the switch.
func (s *scene) get(url, host string) (string, error) {
	client := &http.Client{Timeout: requests.Timeout, Transport: &http.Transport{DialContext: s.Lab.Dial, DisableKeepAlives: true}}
	req, err := http.NewRequestWithContext(s.Context(), http.MethodGet, url, nil)
	s.Check(err)
	req.Host = host

	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, body)
	}
	return string(body), err
}

// holders returns the hosts that are on and have an address.
func (s *scene) holders(addr string) []*site.Host {
	return slices.DeleteFunc(slices.Clone(s.Hosts), func(h *site.Host) bool { return !h.HasAddress(netip.MustParseAddr(addr)) })
}

// holder waits until exactly one host has an address.
func (s *scene) holder(addr string) (holder *site.Host) {
	s.Helper()
	s.Until("one host holds "+addr, func() error {
		all := s.holders(addr)
		if len(all) != 1 {
			return fmt.Errorf("%d hosts do", len(all))
		}
		holder = all[0]
		return nil
	})
	return holder
}

func (s *scene) awaitMove(old *site.Host) {
	s.Helper()
	s.Until("the address leaves "+old.Name, func() error {
		if s.holder(floatingIP) == old {
			return errors.New("it is still there")
		}
		return nil
	})
	s.Note("the address has left %s", old.Name)
}

// moveTo puts the floating IP on a server without stopping one, which would change the leader. The kernel is the only
// record of the holder.
func (s *scene) moveTo(h *site.Host) *site.Host {
	s.Until("the address is on "+h.Name, func() error {
		if old := s.holder(floatingIP); old != h {
			s.Must(old, "ip address delete "+floatingIP+"/32 dev eth0")
			s.Must(h, "ip address replace "+floatingIP+"/32 dev eth0 valid_lft 4 preferred_lft 0")
			s.watch(ingressLimit)
			return fmt.Errorf("it was on %s", old.Name)
		}
		return nil
	})
	s.Check(s.Lab.Shell("ip neighbour flush dev br0"))
	return h
}

// watchHolders returns a function that returns the longest time for which several hosts have had the floating IP.
func (s *scene) watchHolders() (overlap func() time.Duration) {
	ctx, stop := context.WithCancel(s.Context())
	result := make(chan time.Duration, 1)
	go func() {
		var longest time.Duration
		for single := time.Now(); pace.Sleep(ctx, 100*time.Millisecond); {
			if len(s.holders(floatingIP)) < 2 {
				single = time.Now()
			}
			longest = max(longest, time.Since(single))
		}
		result <- longest
	}()
	return func() time.Duration {
		stop()
		longest := <-result
		s.Note("two hosts held the address for at most %.1f s", longest.Seconds())
		return longest
	}
}
