package failover

import (
	"fmt"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/test/lib/requests"
	"github.com/proa-project/proa/test/lib/site"
)

// serviceLimit is how long requests through a Service may fail.
const serviceLimit = 3 * time.Second

func TestServices(t *testing.T) {
	for _, r := range roles {
		for _, e := range events {
			t.Run(r.name+"/"+e.name, func(t *testing.T) {
				s := newScene(t)
				victim := r.pick(s)
				s.play(e, victim, serviceLimit, s.serviceClients(victim)...)
			})
		}
	}
}

// serviceClients starts clients of the node port of one host, and of the cluster IP on another.
func (s *scene) serviceClients(victim *site.Host) []*client {
	others := s.others(victim)
	first, last := others[0], others[len(others)-1]
	return []*client{
		s.client("the node port of "+first.Name, s.Lab.Dial, fmt.Sprintf("http://%s:%d/", first.Addr, requests.NodePort), ""),
		s.client("the cluster IP on "+last.Name, last.Dial, "http://"+s.clusterIP("web")+"/", ""),
	}
}

func (s *scene) clusterIP(name string) string {
	service, err := s.api(s.Servers[0]).CoreV1().Services(metav1.NamespaceDefault).Get(s.Context(), name, metav1.GetOptions{})
	s.Check(err)
	return service.Spec.ClusterIP
}
