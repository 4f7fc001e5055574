package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/proa-project/proa/internal/userdata/restorer/selective/restoretest"
)

const restoredNamespace = "shop"

// judgeRestore stops a scenario at a step that its name selects, and then deletes and restores its namespace twice: without
// controllers, to compare the objects, and with them, to compare their writes with those after a restart of the host.
func (j *judge) judgeRestore(ctx context.Context, s scenario) error {
	log, err := os.Create(filepath.Join(j.out, "restore-"+filepath.Base(s.name)+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	s.controllers = slices.Concat(s.controllers, []string{"namespace", "serviceaccount"})
	c, err := newCluster(side{proa: j.proa}, s.controllers, log)
	if err != nil {
		return err
	}
	defer c.close()

	r := newRun(c, s)
	r.namespace = restoredNamespace
	if err := r.begin(ctx); err != nil {
		return err
	}
	last := 1 + int(crc32.ChecksumIEEE([]byte(s.name)))%len(s.steps)
	if err := r.runSteps(ctx, slices.Concat([][]string{{"create namespace/" + restoredNamespace}}, s.steps[:last])...); err != nil {
		return err
	}
	if err := r.checkRestores(ctx); err != nil {
		return fmt.Errorf("after step %d, %q: %w", last, s.steps[last-1], err)
	}
	return nil
}

func (r *run) runSteps(ctx context.Context, steps ...[]string) error {
	for _, lines := range steps {
		if err := r.runStep(ctx, lines); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) checkRestores(ctx context.Context) error {
	if err := r.runSteps(ctx, []string{"kubelet off", "stop"}); err != nil {
		return err
	}
	saved, err := restoretest.List(ctx, r.discovery, r.client, restoredNamespace)
	if err != nil {
		return err
	}
	if _, err := r.runProa(ctx, "backup", r.path("backup")); err != nil {
		return err
	}

	afterRestart, err := r.restartHost(ctx)
	if err != nil {
		return err
	}
	output, err := r.deleteAndRestore(ctx, "stop")
	if err != nil {
		return err
	}
	restored, err := restoretest.List(ctx, r.discovery, r.client, restoredNamespace)
	if err != nil {
		return err
	}
	r.unbindFromLostNodes(saved)
	if found := restoretest.Differences(saved, restored, output); len(found) > 0 {
		return errors.New(strings.Join(found, "\n"))
	}

	if err := r.runSteps(ctx, []string{"start"}); err != nil {
		return err
	}
	if _, err := r.deleteAndRestore(ctx); err != nil {
		return err
	}
	if writes := restoretest.Unexpected(r.audit.requests, afterRestart, restoredNamespace); len(writes) > 0 {
		return fmt.Errorf("the controllers write %v after the restore, and only %v after a restart", writes, afterRestart)
	}
	return nil
}

// restartHost returns what the controllers write when they start, and no pod is ready.
func (r *run) restartHost(ctx context.Context) ([]restoretest.Write, error) {
	for _, pod := range r.known(pods) {
		if field(pod, "status", "phase") == "Running" {
			if err := r.report(ctx, pod, "unready", 0); err != nil {
				return nil, err
			}
		}
	}
	r.audit.requests = nil
	err := r.runSteps(ctx, []string{"start"})
	return slices.Clone(r.audit.requests), err
}

// deleteAndRestore runs some commands between the two. The audit log's requests are then those since the restore began.
func (r *run) deleteAndRestore(ctx context.Context, between ...string) (output string, _ error) {
	const namespace = "namespace/" + restoredNamespace
	deletion := []string{"kubelet ready", "delete " + namespace, "try delete pod/* force", "await " + namespace + " gone"}
	if err := r.runSteps(ctx, deletion, append([]string{"kubelet off"}, between...)); err != nil {
		return "", err
	}

	r.audit.requests = nil
	output, err := r.runProa(ctx, "restore", r.path("backup"), "--namespace", restoredNamespace)
	if err != nil {
		return "", err
	}
	return output, r.runSteps(ctx, nil)
}

func (r *run) runProa(ctx context.Context, args ...string) (string, error) {
	output, err := exec.CommandContext(ctx, r.proa, append(args, "--data-dir", r.path("data"))...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("proa %s: %w: %s", args[0], err, output)
	}
	return string(output), nil
}

// unbindFromLostNodes makes the one listed change that depends on the rest of the cluster.
func (r *run) unbindFromLostNodes(saved restoretest.Objects) {
	for _, o := range saved {
		hasNode := slices.ContainsFunc(r.known(nodes), func(node *object) bool { return node.GetName() == field(o, "spec", "nodeName") })
		if o.GetKind() == "Pod" && !hasNode && !finished(o) && o.GetDeletionTimestamp() == nil {
			unstructured.RemoveNestedField(o.Object, "spec", "nodeName")
		}
	}
}
