package restoretest

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

func TestTheJudgeAcceptsOnlyNamedAndListedChanges(t *testing.T) {
	objects := func(fields string) Objects {
		o := new(unstructured.Unstructured)
		if err := yaml.Unmarshal([]byte("{apiVersion: apps/v1, kind: StatefulSet, "+fields+"}"), o); err != nil {
			t.Fatal(err)
		}
		return Objects{"StatefulSet.apps db": o}
	}
	const named = "is reset: Pod p, StatefulSet.apps db\n"
	saved := objects("metadata: {uid: a}, status: {readyReplicas: 1, currentRevision: r}")
	reset := objects("metadata: {uid: a}, status: {currentRevision: r}")
	for _, c := range []struct {
		saved, restored Objects
		output          string
		want            int
	}{
		{saved, saved, "", 0},
		{saved, reset, named, 0},
		{saved, reset, "", 1},
		{saved, objects("metadata: {uid: b}, status: {currentRevision: r}"), named, 1},
		{saved, objects("metadata: {uid: a}, status: {}"), named, 1},
		{saved, nil, named, 1},
		{nil, saved, named, 1},
	} {
		if got := Differences(c.saved, c.restored, c.output); len(got) != c.want {
			t.Errorf("%+v: got the differences %q", c, got)
		}
	}

	deletion := Write{User: "controller", Verb: "delete", Namespace: "shop", Resource: "pods"}
	if got := Unexpected([]Write{deletion}, nil, "shop"); len(got) != 1 {
		t.Errorf("got %v, want the deletion", got)
	}
}
