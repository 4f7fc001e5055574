package kubelet

import (
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/history"
	"github.com/proa-project/proa/internal/node/loop"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/runtime/images"
)

func TestOnlyARunningPullShowsProgress(t *testing.T) {
	now := time.Now()
	stored := node.Explanation{
		InFlight: []loop.InFlight{{Kind: podlife.PullImage, Container: "c", Since: now}},
		Spans: []history.Span{
			{Kind: history.Pull, Lane: "c", Note: "app", From: now.Add(-time.Minute), To: now},
			{Kind: history.Pull, Lane: "c", Note: "app", From: now},
		},
	}
	e := stored
	addPullProgress(&e, func(image string) (string, bool) {
		return images.Progress{Stage: images.Downloading, Downloaded: 25e6, Total: 100e6}.String(), image == "app"
	})
	const want = "app: downloading 25 MB of 100 MB (25%)"
	if e.Spans[0].Note != "app" || e.Spans[1].Note != want || !strings.HasPrefix(e.InFlight[0].Why, want) {
		t.Errorf("%+v", e)
	}
	if stored.InFlight[0].Why != "" {
		t.Error("the node agent's record was modified")
	}
}
