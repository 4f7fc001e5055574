package cri

import (
	"slices"
	"testing"
)

func TestPodIndex(t *testing.T) {
	a, b := map[string]string{labelPodUID: "a"}, map[string]string{labelPodUID: "b"}
	x, all := podIndex[int]{}, map[string]int{"1": 1, "2": 2, "3": 3, "4": 4}
	x.add(a, 1)
	x.add(a, 2)
	x.add(b, 3)
	x.add(nil, 4)
	expect := func(selector map[string]string, want ...int) {
		t.Helper()
		if got := slices.Sorted(x.candidates(selector, all)); !slices.Equal(got, want) {
			t.Errorf("candidates for %v: %v, want %v", selector, got, want)
		}
	}
	expect(a, 1, 2)
	expect(map[string]string{"other": "label"}, 1, 2, 3, 4)
	x.remove(a, 1)
	x.remove(b, 3)
	expect(a, 2)
	if _, kept := x["b"]; kept {
		t.Error("a pod of which nothing is left stays in the index")
	}
}
