package why

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/cluster/connect"
	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/diagnose/explain"
	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/sys/printable"
)

// Size limits for the log excerpt in a finding.
const (
	logLines     = 10
	logLinesRead = 200 // an error can precede a long stack trace
	logLineBytes = 400
	logBytes     = 4 << 20
)

// addEvidence adds the pod's listening sockets, its logs and its node's images to the report, ignoring errors. If api
// is nil, only the sockets are added.
func addEvidence(ctx context.Context, cluster *connect.Cluster, api kubernetes.Interface, report *explain.Report) {
	report.Now = time.Now()
	p := report.Pod
	if p == nil || p.Spec.NodeName == "" {
		return
	}
	if report.Explanation != nil {
		report.Listeners, _ = cluster.Node(p.Spec.NodeName).Listeners(ctx, p.Namespace, p.Name)
		report.LostFiles, _ = cluster.Node(p.Spec.NodeName).LostFiles(ctx)
	}
	if api == nil {
		return
	}
	report.Observed = readObserved(ctx, api, observation.PodOf(p))
	if explain.WantsImages(p) {
		list, _ := images.Through(cluster.Proxy(p.Spec.NodeName, control.ImageStorePath)).List(ctx)
		for _, image := range list {
			report.Images = append(report.Images, image.Tags...)
		}
		slices.Sort(report.Images)
	}
	report.Logs = map[string][]string{}
	for container, previous := range explain.WantedLogs(p, report.Now) {
		options := &v1.PodLogOptions{Container: container, Previous: previous, TailLines: new(int64(logLinesRead)), LimitBytes: new(int64(logBytes))}
		if log, err := api.CoreV1().Pods(p.Namespace).GetLogs(p.Name, options).DoRaw(ctx); err == nil {
			report.Logs[container] = splitLog(string(log))
		}
	}
}

// colors matches ANSI color sequences, which are stripped from logs. Other control sequences are escaped when printed.
var colors = regexp.MustCompile(`\x1b\[[0-9;]*m`)

// stackFrame matches a frame in a stack trace of Java, .NET, Node.js or Ruby.
var stackFrame = regexp.MustCompile(`^\s+(at |from |\.\.\. \d+ )`)

// splitLog returns the last lines of a log, with only the first frame of each stack trace.
func splitLog(log string) (lines []string) {
	for line := range strings.Lines(colors.ReplaceAllString(log, "")) {
		inTrace := len(lines) > 0 && stackFrame.MatchString(lines[len(lines)-1]) && stackFrame.MatchString(line)
		if line = strings.TrimRight(line, " \r\n"); line != "" && !inTrace {
			lines = append(lines, printable.Truncate(line, logLineBytes))
		}
	}
	return lines[max(0, len(lines)-logLines):]
}
