package clusterrole

import (
	"strconv"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/boundarytest"
)

func TestAggregationDropsDuplicatesAtLinearCost(t *testing.T) {
	boundarytest.Linear(t, 200, func(n int) func() {
		role := &rbacv1.ClusterRole{AggregationRule: &rbacv1.AggregationRule{ClusterRoleSelectors: make([]metav1.LabelSelector, 2)}}
		source := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: "source"}}
		for i := range n {
			source.Rules = append(source.Rules, rbacv1.PolicyRule{Resources: []string{strconv.Itoa(i)}}, rbacv1.PolicyRule{ResourceNames: []string{strconv.Itoa(i)}})
		}
		return func() {
			if got := Aggregate(role, []*rbacv1.ClusterRole{source}); len(got) != 2*n {
				t.Errorf("%d rules, want %d", len(got), 2*n)
			}
		}
	})
}
