package settings

import (
	"reflect"
	"strings"
	"testing"
)

func TestFirstNodeBecomesTheServersSettings(t *testing.T) {
	f, err := Read("/project/proa.yaml", strings.NewReader(header+"node-labels: b=2\nnodes:\n- {name: main, labels: {a: 1.10}, mounts: ['d:/d:ro']}\n- ports:\n  - 22:22"))
	if err != nil {
		t.Fatal(err)
	}
	values, err := f.Values(nil)
	want := Values{"node-name": {"main"}, "node-labels": {"a=1.10", "b=2"}, "mount": {"/project/d:/d:ro"}, NodesKey: {`[{},{"name":"worker-1","ports":["22:22"]}]`}}
	if got := values.WithFirstNode().WithFirstNode(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, %v", got, err)
	}
}
