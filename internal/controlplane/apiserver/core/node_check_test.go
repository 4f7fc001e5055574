package core

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
)

// Clients can't change a node's pod CIDRs. The cluster itself can make them larger.
func TestPodCIDRsOnlyGrow(t *testing.T) {
	for change, want := range map[string]bool{ // whether the cluster may do it
		"10.42.2.0/24 10.42.2.0/23":                     true,
		"10.42.2.0/24,fd00::/64 10.42.2.0/23,fd00::/64": true,
		"10.42.2.0/23 10.42.2.0/24":                     false,
		"10.42.3.0/24 10.42.2.0/23":                     false,
		"10.42.2.0/24,fd00::/64 10.42.2.0/23":           false,
	} {
		before, now, _ := strings.Cut(change, " ")
		node := func(ranges string) *v1.Node { return &v1.Node{Spec: v1.NodeSpec{PodCIDRs: strings.Split(ranges, ",")}} }
		for name, allowed := range map[string]bool{user.APIServerUser: want, "kubernetes-admin": false} {
			ctx := request.WithUser(t.Context(), &user.DefaultInfo{Name: name, Groups: []string{user.SystemPrivilegedGroup}})
			if errs := checkPodCIDRsUpdate(ctx, node(now), node(before)); (len(errs) == 0) != allowed {
				t.Errorf("%s by %s: %v", change, name, errs)
			}
		}
	}
}
