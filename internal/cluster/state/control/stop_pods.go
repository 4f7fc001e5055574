package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	// acceptTimeout is how long a node may take to begin stopping its pods. A suspended process never does.
	acceptTimeout = 10 * time.Second
	// A withdrawal is not worth a long wait for a process that hangs.
	withdrawAcceptTimeout = 2 * time.Second
	withdrawTimeout       = 15 * time.Second
	// reportInterval is the time between reports of the pods that are stopping.
	reportInterval = 200 * time.Millisecond
)

// PodWait controls a wait for pods to stop. The zero value waits silently for their whole grace periods.
type PodWait struct {
	Hurry   <-chan struct{} // ends hooks and grace periods when it is closed
	Pending *PendingPods
}

// PendingPods collects the pods that several nodes are stopping. It is safe for concurrent use.
type PendingPods struct {
	mu         sync.Mutex
	bySource   map[any][]string
	unfinished []string
}

// GiveUp records things that a node has stopped waiting for. It does nothing if p is nil.
func (p *PendingPods) GiveUp(what ...string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unfinished = append(p.unfinished, what...)
}

// Unfinished returns the sorted arguments of GiveUp.
func (p *PendingPods) Unfinished() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(p.unfinished)))
}

// Set replaces the pods that source has reported. It does nothing if p is nil.
func (p *PendingPods) Set(source any, pods []string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bySource == nil {
		p.bySource = map[any][]string{}
	}
	p.bySource[source] = pods
}

// List returns the sorted NAMESPACE/NAME of all pods.
func (p *PendingPods) List() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := slices.Concat(slices.Collect(maps.Values(p.bySource))...)
	slices.Sort(all)
	return all
}

// stopReport is one line of the response to POST /stop-pods.
type stopReport struct {
	Pods []string `json:"pods,omitempty"`
	Done bool     `json:"done,omitempty"`
	// Unfinished is what the nodes have stopped waiting for. Only the last line has it.
	Unfinished []string `json:"unfinished,omitempty"`
}

// BeginPodStop begins to stop the pods of a local node or, for "", of the process's node and all its local nodes. It
// joins a stop that has already begun. ctx ends when the client disconnects.
type BeginPodStop func(ctx context.Context, node string, hurry bool) (pending *PendingPods, done <-chan struct{})

// HandleStopPods adds POST /stop-pods to mux. The response reports the progress, and then stays open.
func HandleStopPods(mux *http.ServeMux, begin BeginPodStop) {
	mux.HandleFunc("POST /stop-pods", func(w http.ResponseWriter, r *http.Request) {
		ctx, query := r.Context(), r.URL.Query()
		pending, done := begin(ctx, query.Get("node"), query.Get("hurry") == "true")
		send := func(report stopReport) {
			writeJSON(w, report)
			_ = http.NewResponseController(w).Flush() // fails only if the client has disconnected
		}
		for ctx.Err() == nil {
			send(stopReport{Pods: pending.List()})
			select {
			case <-done:
				send(stopReport{Done: true, Unfinished: pending.Unfinished()})
				<-ctx.Done()
			case <-ctx.Done():
			case <-time.After(reportInterval):
			}
		}
	})
}

// HandleWithdraw adds POST /withdraw to mux.
func HandleWithdraw(mux *http.ServeMux, withdraw func(context.Context)) {
	mux.HandleFunc("POST /withdraw", func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush() // fails only if the client has disconnected
		withdraw(r.Context())
	})
}

// Withdraw returns when the traffic has left the node, whose pods the caller is about to stop. It is best effort, and
// StopPods includes it.
func (c *Client) Withdraw(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()
	timeout := time.AfterFunc(withdrawAcceptTimeout, cancel)
	resp, err := c.do(ctx, http.MethodPost, "/withdraw")
	timeout.Stop()
	if err == nil {
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
	}
}

// StopPods gracefully stops the pods of a local node or, for "", of all nodes of this server, and returns when they have
// exited. Those nodes start no pods afterwards, and their processes stay until the caller stops them or cancels ctx,
// which it must. So a caller that is killed leaves no node behind that only seems to work.
func (c *Client) StopPods(ctx context.Context, node string, wait PodWait) error {
	defer wait.Pending.Set(c, nil)
	returned := make(chan struct{})
	defer close(returned)
	go func() {
		select {
		case <-wait.Hurry:
			_ = c.followPodStop(ctx, node, true, nil) // the first request reports the result
		case <-returned:
		}
	}()
	return c.followPodStop(ctx, node, false, wait.Pending)
}

func (c *Client) followPodStop(ctx context.Context, node string, hurry bool, pending *PendingPods) error {
	ctx, cancel := context.WithCancel(ctx)
	timeout := time.AfterFunc(acceptTimeout, cancel)
	query := url.Values{"node": {node}, "hurry": {strconv.FormatBool(hurry)}}
	resp, err := c.do(ctx, http.MethodPost, "/stop-pods?"+query.Encode()) //nolint:bodyclose // it stays open until ctx ends
	timeout.Stop()
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		return errors.New("stop the pods: " + resp.Status)
	}

	for reports := json.NewDecoder(stallReader{resp.Body, responseTimeout}); ; {
		var report stopReport
		if err := reports.Decode(&report); err != nil {
			return fmt.Errorf("wait for the pods to stop: %w", err)
		}
		if report.Done {
			pending.GiveUp(report.Unfinished...)
			return nil
		}
		pending.Set(c, report.Pods)
	}
}
