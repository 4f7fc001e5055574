package addons

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

func TestTheIngressAddonHasAReplicaForEachServerThatAcceptsIt(t *testing.T) {
	server := func(zone, taint string) *v1.Node {
		n := &v1.Node{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{nodemeta.ControlPlaneRole: "", "zone": zone}}}
		if taint != "" {
			n.Spec.Taints = []v1.Taint{{Key: taint, Effect: v1.TaintEffectNoSchedule}}
		}
		return n
	}
	nodes := []*v1.Node{{}, server("a", ""), server("b", ""), server("b", v1.TaintNodeUnreachable), server("b", "dedicated")}
	claim := v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{}}

	for name, c := range map[string]struct {
		pod  v1.PodSpec
		want int32
	}{
		"as shipped":       {v1.PodSpec{}, 3},
		"a toleration":     {v1.PodSpec{Tolerations: []v1.Toleration{{Key: "dedicated", Operator: v1.TolerationOpExists}}}, 4},
		"a node selector":  {v1.PodSpec{NodeSelector: map[string]string{"zone": "b"}}, 2},
		"only agents":      {v1.PodSpec{NodeSelector: map[string]string{"edge": "true"}}, 0},
		"a claim":          {v1.PodSpec{Volumes: []v1.Volume{{VolumeSource: claim}}}, 0},
		"ACME":             {v1.PodSpec{Containers: []v1.Container{{Args: []string{"--certificatesResolvers.le.acme.email=a@b"}}}}, 0},
		"a certain server": {v1.PodSpec{NodeName: "m1"}, 0},
	} {
		if got := serverReplicas(&c.pod, nodes); got != c.want {
			t.Errorf("%s: got %d replicas, want %d", name, got, c.want)
		}
	}
}
