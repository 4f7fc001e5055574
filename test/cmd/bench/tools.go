package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/sys/checkout"
	"github.com/proa-project/proa/internal/sys/porttest"
)

// toolSide is a cluster with its own kubectl, and a pod that serves its root directory on port 80.
type toolSide struct {
	kubectl    []string // the command, without arguments of a subcommand
	kubeconfig string
	pod        string
	forwarded  string // the URL of the pod's port on this host
}

func (s *toolSide) command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, s.kubectl[0], slices.Concat(s.kubectl[1:], args)...)
}

func (s *toolSide) run(args ...string) step {
	return command(s.kubectl[0], slices.Concat(s.kubectl[1:], args)...)
}

// tools compares kubectl's streams, Helm and DNS with those of a cluster of upstream's components.
func (b *bench) tools(ctx context.Context) (results []Result, err error) {
	top := filepath.Dir(b.cluster.Data)
	dir := filepath.Join(top, "tools")
	if err := writeToolInputs(ctx, dir); err != nil {
		return nil, err
	}
	kubectl, err := upstreamBinary("kubectl")
	if err != nil {
		return nil, err
	}
	upstream, err := startUpstream(ctx, filepath.Join(dir, "upstream"), purpose{archive: filepath.Join(top, imageArchive)})
	defer func() { err = errors.Join(err, upstream.stop()) }()
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx) // ends the watch and the port-forwards
	defer cancel()
	watched, err := watchPods(ctx, upstream.client)
	if err != nil {
		return nil, err
	}
	own := &toolSide{kubectl: []string{b.cluster.Binary, "kubectl", "--data-dir=" + b.cluster.Data}, kubeconfig: b.kubeconfig()}
	other := &toolSide{kubectl: []string{kubectl, "--kubeconfig=" + upstream.kubeconfig}, kubeconfig: upstream.kubeconfig}
	if err := errors.Join(own.start(ctx, b, dir), other.start(ctx, watched, dir)); err != nil {
		return nil, err
	}

	root, err := checkout.Root()
	if err != nil {
		return nil, err
	}
	helm := filepath.Join(root, "bin", "helm", "bin", "helm")
	others := other.tasks(dir, helm)
	for i, task := range own.tasks(dir, helm) {
		peer := others[i]
		peer.name = kubernetesPeer
		f, err := race(ctx, task.name, raceRounds, task, peer)
		if err != nil {
			return results, err
		}
		results = append(results, f)
	}

	lookups, err := compareLookups(ctx, own, other)
	_, deleteErr := b.delete(ctx, own.pod)
	return append(results, lookups...), errors.Join(err, deleteErr)
}

// chartTemplate is an application of `apps` Deployments, each with a Service and eight ConfigMaps.
const chartTemplate = `{{ range $app := until (int .Values.apps) }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app{{ $app }}}
spec:
  selector: {matchLabels: {app: app{{ $app }}}}
  template:
    metadata: {labels: {app: app{{ $app }}}}
    spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: ` + image + `, command: [sleep, "3600"]}]}
---
apiVersion: v1
kind: Service
metadata: {name: app{{ $app }}}
spec: {selector: {app: app{{ $app }}}, ports: [{port: 80}]}
{{ range until 8 }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: app{{ $app }}-{{ . }}}
data: {key: {{ randAlphaNum 1000 | quote }}}
{{ end }}{{ end }}`

func writeToolInputs(ctx context.Context, dir string) error {
	if err := os.MkdirAll(filepath.Join(dir, "chart", "templates"), 0o755); err != nil {
		return err
	}
	large := make([]byte, 200e6)
	rand.Read(large)
	for name, content := range map[string][]byte{
		"small":                    large[:1000],
		"large":                    large,
		"chart/Chart.yaml":         []byte("{apiVersion: v2, name: bench, version: 1.0.0}"),
		"chart/templates/all.yaml": []byte(chartTemplate),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			return err
		}
	}
	return buildHTTPLoad(ctx, filepath.Join(dir, "httpload"))
}

// start starts the pod, and a port-forward that lasts until ctx is cancelled.
func (s *toolSide) start(ctx context.Context, b *bench, dir string) (err error) {
	if s.pod, err = b.createCommand(ctx, "httpd", "-f", "-h", "/"); err != nil {
		return err
	}
	if _, err := b.await(ctx, b.ready, s.pod); err != nil {
		return err
	}
	if err := s.run("cp", filepath.Join(dir, "httpload"), s.pod+":/httpload")(ctx); err != nil {
		return err
	}

	port, err := porttest.FreePort()
	if err != nil {
		return err
	}
	log := filepath.Join(dir, fmt.Sprint("port-forward-", port))
	stop, err := startProcess(s.command(ctx, "port-forward", s.pod, fmt.Sprint(port, ":80")), log)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, stop)
	s.forwarded = fmt.Sprint("http://127.0.0.1:", port)
	return untilStarted(ctx, log, func() error { return s.download("/httpload")(ctx) })
}

func (s *toolSide) download(path string) step {
	return command("curl", "-fsS", "--noproxy", "*", "-o", os.DevNull, s.forwarded+path)
}

// tasks returns what is timed, in order: the files that are copied to the pod are then read from it.
func (s *toolSide) tasks(dir, helm string) []entrant {
	install := func(name string, apps int) entrant {
		config := "--kubeconfig=" + s.kubeconfig
		return entrant{
			name:  name,
			run:   command(helm, config, "install", "bench", filepath.Join(dir, "chart"), "--wait", fmt.Sprint("--set=apps=", apps)),
			after: command(helm, config, "uninstall", "bench", "--wait", "--cascade=foreground"),
		}
	}
	return []entrant{
		{name: "`cp` of 1 kB to a pod", run: s.run("cp", filepath.Join(dir, "small"), s.pod+":/small")},
		{name: "`cp` of 200 MB to a pod", run: s.run("cp", filepath.Join(dir, "large"), s.pod+":/large")},
		{name: "`cp` of 200 MB from a pod", run: s.run("cp", s.pod+":/large", filepath.Join(dir, "copy"))},
		{name: "port-forward, 10 connections", run: s.download("/small?[1-10]")},
		{name: "port-forward, 200 MB", run: s.download("/large")},
		install("`helm install --wait`, 10 objects", 1),
		install("`helm install --wait`, 100 objects", 10),
	}
}

// compareLookups compares the time per DNS lookup in the pods, with one client and with many.
func compareLookups(ctx context.Context, sides ...*toolSide) (results []Result, err error) {
	for i, clients := range []int{1, networkClients} {
		var times [2][]float64
		for range raceRounds {
			for j, s := range sides {
				rate, err := s.lookupRate(ctx, clients)
				if err != nil {
					return results, err
				}
				times[j] = append(times[j], 1e6/rate)
			}
		}
		name := []string{"DNS lookup, one client", fmt.Sprintf("DNS lookup, %d clients", clients)}[i]
		results = append(results, versus("CoreDNS", name, "µs", times[0], times[1]))
	}
	return results, nil
}

func (s *toolSide) lookupRate(ctx context.Context, clients int) (float64, error) {
	script := fmt.Sprintf(`/httpload dns "$(sed -n 's/^nameserver //p' /etc/resolv.conf):53" %d 0 500ms`, clients)
	out, err := s.command(ctx, "exec", s.pod, "--", "sh", "-c", script).CombinedOutput()
	var result loadResult
	if err := errors.Join(err, json.Unmarshal(out, &result)); err != nil {
		return 0, fmt.Errorf("DNS lookups: %w: %s", err, strings.TrimSpace(string(out)))
	}
	if result.Failed > 0 {
		return 0, fmt.Errorf("%d DNS lookups failed", result.Failed)
	}
	return result.Rate, nil
}
