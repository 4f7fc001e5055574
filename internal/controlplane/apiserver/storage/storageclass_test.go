package storage

import (
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/kube/storageclass"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// TestOneDefaultIsMarked checks that a list marks only the class that claims get: the newest default one.
func TestOneDefaultIsMarked(t *testing.T) {
	now := metav1.NewTime(time.Unix(1_800_000_000, 0))
	var rows []metav1.TableRow
	for _, c := range []struct {
		name      string
		age       time.Duration
		isDefault string
	}{{"old", time.Hour, "true"}, {"b", time.Minute, "true"}, {"a", time.Minute, "true"}, {"newest", 0, "false"}} {
		class := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{
			Name: c.name, CreationTimestamp: metav1.NewTime(now.Add(-c.age)), Annotations: map[string]string{storageclass.DefaultAnnotation: c.isDefault},
		}}
		rows = append(rows, metav1.TableRow{Cells: storageClassRow(class, now), Object: runtime.RawExtension{Object: class}})
	}
	markOneDefault(rows)
	var names []string
	for _, row := range rows {
		names = append(names, row.Cells[0].(string))
	}
	if got := strings.Join(names, ", "); got != "old, b, a (default), newest" {
		t.Error(got)
	}
}
