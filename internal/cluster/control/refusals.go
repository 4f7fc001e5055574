package control

import (
	"context"
	"net/http"
)

// Refusal is a node on which a pod does not fit, with the reasons.
type Refusal struct {
	Node    string   `json:"node"`
	Reasons []string `json:"reasons"`
}

// HandleRefusals adds GET /refusals to mux. The JSON of the result must be that of []Refusal.
func HandleRefusals[R any](mux *http.ServeMux, refusals func(ctx context.Context, namespace, name string) []R) {
	handlePodQuery(mux, "/refusals", refusals)
}

// Refusals asks the scheduler why the pod fits on no node. The result is empty if it fits on
// one, or if the scheduler runs elsewhere.
func (c *Client) Refusals(ctx context.Context, namespace, name string) ([]Refusal, error) {
	return queryPod[[]Refusal](ctx, c, "/refusals", namespace, name)
}
