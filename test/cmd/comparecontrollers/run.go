package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

type object = unstructured.Unstructured

// stepTimeout is far above the longest timer that a scenario waits for.
const stepTimeout = 4 * time.Minute

// run is one execution of a scenario on one side.
type run struct {
	*cluster
	scenario  scenario
	namespace string // of the targets that name none
	kinds     []metav1.APIResource
	kubelet   kubelet
	saved     []*object

	baseline string                                         // objects up to this resource version predate the scenario
	observed map[schema.GroupResource]bool                  // resources that are exempt from the baseline
	objects  map[schema.GroupResource]map[types.UID]*object // as last listed
	seen     map[string]int                                 // UIDs and template hashes, numbered by first appearance
	step     observation
}

func newRun(c *cluster, s scenario) *run {
	return &run{
		cluster: c, scenario: s, namespace: metav1.NamespaceDefault, kubelet: kubelet{mode: "ready", silent: map[string]bool{}},
		observed: map[schema.GroupResource]bool{}, objects: map[schema.GroupResource]map[types.UID]*object{}, seen: map[string]int{},
	}
}

// record runs a scenario in a new cluster, whose processes log to logPath.
func record(ctx context.Context, s scenario, on side, logPath string) (recording, error) {
	log, err := os.Create(logPath)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	c, err := newCluster(on, s.controllers, log)
	if err != nil {
		return nil, err
	}
	defer c.close()
	r := newRun(c, s)
	if err := r.begin(ctx); err != nil {
		return nil, err
	}
	var result recording
	for i, lines := range s.steps {
		if err := r.runStep(ctx, lines); err != nil {
			return nil, fmt.Errorf("step %d: %w", i+1, err)
		}
		result = append(result, r.step)
	}
	return result, nil
}

func (r *run) begin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := r.start(ctx, arguments{}); err != nil {
		return err
	}
	list, err := r.client.Resource(nodes).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	r.baseline = list.GetResourceVersion()
	clear(r.audit.written)
	return nil
}

func (r *run) runStep(ctx context.Context, lines []string) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	r.audit.writes = map[string]int{}
	r.step = observation{Written: map[types.UID]map[string]any{}, Writes: r.audit.writes}
	for _, line := range lines {
		command, tolerant := strings.CutPrefix(line, "try ")
		if err := r.execute(ctx, command); err != nil && tolerant {
			r.step.Errors = append(r.step.Errors, err.Error())
		} else if err != nil {
			return fmt.Errorf("%.100s: %w", line, err)
		}
	}
	return r.converge(ctx)
}

// converge lets the controllers and the kubelet take turns until neither has anything to do.
func (r *run) converge(ctx context.Context) error {
	for {
		if err := r.settle(ctx, r.scenario.pause()); err != nil {
			return err
		}
		if err := r.refresh(ctx); err != nil {
			return err
		}
		if acted, err := r.syncNodes(ctx); err != nil || !acted {
			return err
		}
	}
}
