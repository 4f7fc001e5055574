package informer

import (
	"fmt"
	"slices"
	"testing"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"
	"pgregory.net/rapid"
)

// The index finds the same objects as a full scan.
func TestSelecting(t *testing.T) {
	names, values := rapid.SampledFrom([]string{"app", "role", "tier"}), rapid.SampledFrom([]string{"", "a", "b"})
	expression := rapid.Custom(func(t *rapid.T) metav1.LabelSelectorRequirement {
		r := metav1.LabelSelectorRequirement{Key: names.Draw(t, "key"), Operator: rapid.SampledFrom([]metav1.LabelSelectorOperator{"In", "NotIn", "Exists", "DoesNotExist"}).Draw(t, "operator")}
		if r.Operator == metav1.LabelSelectorOpIn || r.Operator == metav1.LabelSelectorOpNotIn {
			r.Values = rapid.SliceOfN(values, 1, 2).Draw(t, "values")
		}
		return r
	})
	selectorOf := func(b *policyv1.PodDisruptionBudget) labels.Selector {
		s, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	rapid.Check(t, func(t *rapid.T) {
		shared := cache.NewSharedIndexInformer(nil, &policyv1.PodDisruptionBudget{}, 0, cache.Indexers{})
		find, err := Selecting(shared, selectorOf)
		if err != nil {
			t.Fatal(err)
		}
		pod, want := rapid.MapOfN(names, values, 0, 3).Draw(t, "pod"), []string{}
		for i := range rapid.IntRange(0, 8).Draw(t, "budgets") {
			var selector *metav1.LabelSelector
			if rapid.Bool().Draw(t, "selects") {
				selector = &metav1.LabelSelector{
					MatchLabels: rapid.MapOfN(names, values, 0, 2).Draw(t, "labels"), MatchExpressions: rapid.SliceOfN(expression, 0, 2).Draw(t, "expressions"),
				}
			}
			for _, namespace := range []string{"here", "elsewhere"} {
				b := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint(i)}, Spec: policyv1.PodDisruptionBudgetSpec{Selector: selector}}
				if err := shared.GetStore().Add(b); err != nil {
					t.Fatal(err)
				}
				if namespace == "here" && selectorOf(b).Matches(labels.Set(pod)) {
					want = append(want, "here/"+b.Name)
				}
			}
		}
		got := []string{}
		for _, b := range find("here", pod) {
			got = append(got, b.Namespace+"/"+b.Name)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
