package dns

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/kube/corefile"
	"github.com/proa-project/proa/internal/kube/fake"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/waittest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var eventually = waittest.Within(30 * time.Second)

func setCorefile(t *testing.T, client kubernetes.Interface, text string) {
	t.Helper()
	c := &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: corefile.ConfigMap}, Data: map[string]string{corefile.Key: text, "NodeHosts": "192.0.2.8 a.test # n1\r\n"}}
	_, err := client.CoreV1().ConfigMaps(corefile.Namespace).Update(t.Context(), c, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		_, err = client.CoreV1().ConfigMaps(corefile.Namespace).Create(t.Context(), c, metav1.CreateOptions{})
	}
	check(t, err)
}

func TestServerFollowsTheConfigMap(t *testing.T) {
	client, events := testClient(t), record.NewFakeRecorder(10)
	server := serveCluster(t, client, func(c *Config) { c.Recorder = events }, serveElsewhere(t, "127.153.0.2").addr)
	resolves := func(when, want string) {
		t.Helper()
		eventually(t, when, func() bool { return slices.Contains(addressesIn(ask(t, udp, server, "A", "a.test")), want) })
	}
	rejects := func(inEffect string) {
		t.Helper()
		setCorefile(t, client, ". {\nwhoami\n}")
		if event := <-events.Events; !strings.Contains(event, inEffect+`: line 2: "whoami"`) {
			t.Error(event)
		}
	}
	resolves("without a ConfigMap", "192.0.2.1")
	rejects("uses the default Corefile")
	setCorefile(t, client, ". {\ncache\nhosts {\n192.0.2.7 a.test\n}\n}")
	resolves("with a Corefile", "192.0.2.7")
	rejects("keeps its previous configuration")
	resolves("after an invalid change", "192.0.2.7")
	setCorefile(t, client, ". {\ncache\nhosts /etc/coredns/NodeHosts\n}")
	resolves("after a valid change", "192.0.2.8")

	custom := &v1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: corefile.CustomConfigMap},
		Data:       map[string]string{"a.server": "a.test {\nhosts {\n192.0.2.9 a.test\n}\n}"},
	}
	setCorefile(t, client, ". {\ncache\nhosts /etc/coredns/NodeHosts\n}\nimport custom/*.server")
	_, err := client.CoreV1().ConfigMaps(corefile.Namespace).Create(t.Context(), custom, metav1.CreateOptions{})
	check(t, err)
	resolves("with an imported file", "192.0.2.9")
	check(t, client.CoreV1().ConfigMaps(corefile.Namespace).Delete(t.Context(), custom.Name, metav1.DeleteOptions{}))
	resolves("without that file", "192.0.2.8")

	services := client.CoreV1().Services(corefile.Namespace)
	_, err = services.Create(t.Context(), &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: corefile.Service}, Spec: v1.ServiceSpec{Selector: map[string]string{"app": "coredns"}}}, metav1.CreateOptions{})
	check(t, err)
	resolves("while CoreDNS pods have the Corefile", "192.0.2.1")
	check(t, services.Delete(t.Context(), corefile.Service, metav1.DeleteOptions{}))
	resolves("without those pods", "192.0.2.8")
	check(t, client.CoreV1().ConfigMaps(corefile.Namespace).Delete(t.Context(), corefile.ConfigMap, metav1.DeleteOptions{}))
	resolves("after the ConfigMap's deletion", "192.0.2.1")
}

func TestAgentWatchesCustomFilesOnlyWhileTheCorefileRefersToThem(t *testing.T) {
	hosttest.NeedRoot(t)
	client, events, informers := testClient(t), record.NewFakeRecorder(10), make(chan cache.SharedIndexInformer, 10)
	server := serveCluster(t, client, func(c *Config) {
		c.Recorder = events
		c.NewCustomInformer = func() cache.SharedIndexInformer {
			created := NewCorefileInformer(client, corefile.CustomConfigMap)
			informers <- created
			return created
		}
	}, serveElsewhere(t, "127.153.0.2").addr)
	resolves := func(want string) {
		t.Helper()
		eventually(t, want, func() bool { return slices.Contains(addressesIn(ask(t, udp, server, "A", "a.test")), want) })
	}
	configMaps := client.CoreV1().ConfigMaps(corefile.Namespace)
	custom := &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: corefile.CustomConfigMap}}
	_, err := configMaps.Create(t.Context(), custom, metav1.CreateOptions{})
	check(t, err)
	resolves("192.0.2.1")

	for _, address := range []string{"192.0.2.9", "192.0.2.10"} {
		custom.Data = map[string]string{"a": ". {\nhosts {\n" + address + " a.test\n}\n}"}
		_, err := configMaps.Update(t.Context(), custom, metav1.UpdateOptions{})
		check(t, err)
		if len(informers) > 0 {
			t.Fatal("an informer runs without a reference")
		}
		setCorefile(t, client, "import custom/a")
		resolves(address)
		setCorefile(t, client, ". {\nhosts /etc/coredns/NodeHosts\n}")
		resolves("192.0.2.8")
		eventually(t, "the informer stops", (<-informers).IsStopped)
	}
	if len(events.Events) > 0 {
		t.Errorf("the Corefile was loaded without its files: %s", <-events.Events)
	}
}

func TestAgentKeepsItsCorefileUntilItHasReadTheCustomFiles(t *testing.T) {
	hosttest.NeedRoot(t)
	client, slow, listing := testClient(t), fake.NewClientset(), make(chan struct{})
	slow.PrependReactor("list", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		<-listing
		return false, nil, nil
	})
	setCorefile(t, client, ". {\nhosts {\n192.0.2.7 a.test\n}\n}")
	server := serveCluster(t, client, func(c *Config) {
		c.NewCustomInformer = func() cache.SharedIndexInformer { return NewCorefileInformer(slow, corefile.CustomConfigMap) }
	})
	resolves := func(want string) bool { return slices.Contains(addressesIn(ask(t, udp, server, "A", "a.test")), want) }
	eventually(t, "the first Corefile", func() bool { return resolves("192.0.2.7") })

	setCorefile(t, client, ". {\nhosts /etc/coredns/NodeHosts\n}\nimport custom/*.server")
	time.Sleep(200 * time.Millisecond)
	if !resolves("192.0.2.7") {
		t.Error("the Corefile was loaded without its files")
	}
	close(listing)
	eventually(t, "the second Corefile, although there are no custom files", func() bool { return resolves("192.0.2.8") })
}

func TestAChangedClusterDomainIsServed(t *testing.T) {
	hosttest.NeedRoot(t)
	client := testClient(t)
	setCorefile(t, client, corefile.Default("cluster.local")[corefile.Key])
	server := serveCluster(t, client, func(c *Config) { c.Domain = "new.test" })
	if a := ask(t, udp, server, "A", "web.default.svc.new.test"); len(a.Answer) != 1 {
		t.Error(a)
	}
}

func TestLoopsEnd(t *testing.T) {
	hosttest.NeedRoot(t)
	client := testClient(t)
	const rewrite = "rewrite name www.example.com outside.default.svc.cluster.local"
	setCorefile(t, client, ". {\n"+rewrite+"\nkubernetes cluster.local\nforward . 127.153.0.1:10253\n}")
	server := serveCluster(t, client, func(*Config) {})
	for _, name := range []string{"www.example.com", "self.test"} {
		if a := ask(t, tcp, server, "A", name); len(addressesIn(a)) != 0 || len(a.Answer) > maxAliases+1 {
			t.Error(a)
		}
	}
}

func TestQueryLog(t *testing.T) {
	hosttest.NeedRoot(t)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer log.Close()
	client := testClient(t)
	setCorefile(t, client, ". {\nlog pod.cluster.local \"{type} at {local}\"\nlog {\nclass denial\n}\nkubernetes cluster.local\n}")
	server := serveCluster(t, client, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(log, nil)) })
	for _, name := range []string{"web.default.svc", "missing", "pod"} {
		ask(t, udp, server, "A", name+".cluster.local")
	}
	text, err := os.ReadFile(log.Name())
	check(t, err)
	want := regexp.MustCompile(`"127\S+:\d+ - \d+ \\"A IN missing.cluster.local. udp 39 false 512\\" NXDOMAIN qr,aa,rd,ra \d+ [\d.]+s"\n.*"A at 127.153.0.1"`)
	if !want.Match(text) || strings.Contains(string(text), "web.default") {
		t.Errorf("the log is\n%s", text)
	}
}

func TestCacheTimes(t *testing.T) {
	// The TTLs of responses 4 s apart, for a record with a TTL of 10 s.
	for directive, want := range map[string][]uint32{
		"cache":                            {10, 6, 2, 10},
		"cache 6":                          {6, 2, 6, 2},
		"cache 6 other":                    {10, 10, 10, 10},
		"cache 6 { disable success test }": {6, 6, 6, 6},
		"cache 6 { disable denial test }":  {6, 2, 6, 2},
		"cache { success 100 60 20 }":      {20, 16, 12, 8},
		"cache { keepttl }":                {10, 10, 10, 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			parsed, err := corefile.Parse(map[string]string{corefile.Key: ". { " + directive + " }"})
			check(t, err)
			handle := withCache(parsed[0].Cache, newAnswers(), func(context.Context, query) (*dns.Msg, error) {
				return &dns.Msg{Answer: []dns.RR{&dns.A{Hdr: dns.RR_Header{Ttl: 10}}}}, nil
			})
			for i, ttl := range want {
				if m, _ := handle(t.Context(), query{Question: dns.Question{Name: "a.test."}}); m.Answer[0].Header().Ttl != ttl {
					t.Errorf("%s: response %d is %v, want the TTL %d", directive, i, m.Answer, ttl)
				}
				time.Sleep(4 * time.Second)
			}
		})
	}
}
