package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// networkProblem is the result of GET /pod-network.
type networkProblem struct {
	Problem string `json:"problem"` // "" if there is none
}

// HandlePodNetwork adds GET /pod-network to mux. check returns what keeps the node's pods from
// reaching others; it may take some seconds.
func HandlePodNetwork(mux *http.ServeMux, check func(context.Context) error) {
	mux.HandleFunc("GET /pod-network", func(w http.ResponseWriter, r *http.Request) {
		var result networkProblem
		if err := check(r.Context()); err != nil {
			result.Problem = err.Error()
		}
		writeJSON(w, result)
	})
}

// CheckPodNetwork has the server try the connections that pods need, and returns what keeps
// them from working.
func (c *Client) CheckPodNetwork(ctx context.Context) error {
	resp, err := c.do(ctx, http.MethodGet, "/pod-network")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return nil // a server of an older version
	}
	var result networkProblem
	if err := json.NewDecoder(resp.Body).Decode(&result); err != nil {
		return fmt.Errorf("read the pod network check result: %w", err)
	}
	if result.Problem != "" {
		return errors.New(result.Problem)
	}
	return nil
}
