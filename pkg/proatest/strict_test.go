package proatest_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/pkg/internal/hosttest"
	"github.com/proa-project/proa/pkg/proatest"
)

// errorLog records errors instead of failing.
type errorLog struct {
	testing.TB
	text string
}

func (l *errorLog) Errorf(format string, args ...any) { l.text += fmt.Sprintf(format, args...) }

func TestStrictFailsOnDifferencesThatAreNotExcepted(t *testing.T) {
	hosttest.Need(t, "a built bin/proa")
	log := &errorLog{TB: t}
	t.Cleanup(func() {
		if strings.Count(log.text, "[StopSignal]") != 1 || strings.Contains(log.text, "VolumeUpdate") {
			t.Errorf("got %q", log.text)
		}
	})

	c := proatest.Start(log, proatest.APIOnly(), proatest.Strict("VolumeUpdate"))
	for _, name := range []string{"StopSignal", "VolumeUpdate"} {
		message := "c: proa does this. Kubernetes does that. [" + name + "]"
		event := &v1.Event{ObjectMeta: metav1.ObjectMeta{GenerateName: "e"}, Reason: "OnlyOnProa", Message: message}
		if _, err := clientOf(t, c.Config()).CoreV1().Events("default").Create(t.Context(), event, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
}
