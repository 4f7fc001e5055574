// Package requests is the client that judges a failover. It requests the quickstart server's page at a steady rate, each
// time on a new connection and without retries, and logs the results.
package requests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// Interval is the time between requests, whether or not the earlier ones have finished.
	Interval = 50 * time.Millisecond
	// Timeout is how long a request may take.
	Timeout = 2 * time.Second
	// retransmission is when TCP repeats a SYN.
	retransmission = time.Second
)

// Dial connects to an address.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// Result is the outcome of one request.
type Result struct {
	Began time.Time
	Took  time.Duration
	Node  string // of the pod that has responded
	Err   error
}

func (r Result) String() string {
	return fmt.Sprintf("at %s, after %v: %v", r.Began.Format(time.StampMilli), r.Took.Round(time.Millisecond), r.Err)
}

// Client sends requests until its context is cancelled.
type Client struct {
	mu      sync.Mutex
	results []func() Result // each waits for its request
}

// Start starts a Client. host is the Host header, or "" for that of the URL.
func Start(ctx context.Context, dial Dial, url, host string) *Client {
	c := &Client{}
	client := &http.Client{Timeout: Timeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, Timeout) // a dial outlives its request
			defer cancel()
			return dial(ctx, network, addr)
		},
	}}
	go func() {
		for tick := time.Tick(Interval); ctx.Err() == nil; <-tick {
			result := sync.OnceValue(func() Result {
				began := time.Now()
				node, err := get(ctx, client, url, host)
				return Result{began, time.Since(began), node, err}
			})
			go result()

			c.mu.Lock()
			c.results = append(c.results, result)
			c.mu.Unlock()
		}
	}()
	return c
}

func get(ctx context.Context, client *http.Client, url, host string) (node string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	req.Host = host
	req.Header.Set("Accept", "application/json")

	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", errors.New(resp.Status)
	}
	var page struct{ Node string }
	err = json.NewDecoder(resp.Body).Decode(&page)
	return page.Node, err
}

// Since returns the requests that began between t and this call, when all of them have finished.
func (c *Client) Since(t time.Time) (log Log) {
	c.mu.Lock()
	results := slices.Clone(c.results)
	c.mu.Unlock()

	for _, result := range results {
		if r := result(); !r.Began.Before(t) {
			log = append(log, r)
		}
	}
	return log
}

// Log has results in the order in which their requests began.
type Log []Result

// Failed returns the requests that have failed.
func (l Log) Failed() Log {
	return slices.DeleteFunc(slices.Clone(l), func(r Result) bool { return r.Err == nil })
}

// Delayed is like Failed, but includes the requests that took long enough to have been saved by a second SYN.
func (l Log) Delayed() Log {
	return slices.DeleteFunc(slices.Clone(l), func(r Result) bool { return r.Err == nil && r.Took < retransmission })
}

// Span returns how long after an event the last request began, or zero if there is none.
func (l Log) Span(event time.Time) time.Duration {
	if len(l) == 0 {
		return 0
	}
	return l[len(l)-1].Began.Sub(event)
}

// Responders returns the sorted nodes whose pods have responded.
func (l Log) Responders() (nodes []string) {
	for _, r := range l {
		if r.Err == nil {
			nodes = append(nodes, r.Node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
