package httpapi

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/node/container"
	"github.com/proa-project/proa/internal/sys/beneath"
)

// logFile returns the path of a container's log, as reported by the runtime. After a reboot or `proa down`, the runtime
// may no longer know the container, so logFile falls back to searching the pod's log directory.
func (s *Server) logFile(ctx context.Context, pod *v1.Pod, name, id string, previous bool) (string, error) {
	resp, err := s.cfg.Runtime.ContainerStatus(ctx, &runtimeapi.ContainerStatusRequest{ContainerId: id})
	if err == nil {
		return resp.GetStatus().GetLogPath(), nil
	}
	if status.Code(err) == codes.NotFound && s.cfg.PodLogs != "" {
		if found := lostLogFile(filepath.Join(container.PodLogDir(s.cfg.PodLogs, pod), name), containerStatus(pod, name), previous); found != "" {
			return found, nil
		}
		return "", fmt.Errorf("unable to retrieve container logs for %s: the node has neither the container nor its log file", id)
	}
	return "", fmt.Errorf("failed to get container status %q: %w", id, err)
}

// lostLogFile returns the newest log file in dir, for a container that the runtime no longer knows. The files are named
// <restart count>.log. For `kubectl logs --previous`, it skips the file of the current (running or terminated)
// instance.
func lostLogFile(dir string, c *v1.ContainerStatus, previous bool) string {
	newest := int(c.RestartCount)
	if previous && (c.State.Running != nil || c.State.Terminated != nil) {
		newest--
	}
	files, err := beneath.LogNames(dir)
	if err != nil {
		return ""
	}
	found := -1
	for _, file := range files {
		attempt, isLog := strings.CutSuffix(file, ".log")
		if n, err := strconv.Atoi(attempt); isLog && err == nil && n <= newest {
			found = max(found, n)
		}
	}
	if found < 0 {
		return ""
	}
	return filepath.Join(dir, strconv.Itoa(found)+".log")
}
