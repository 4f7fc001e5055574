package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// minCheckpointTimeout is the kubelet's timeout for runtime requests, in seconds. As there, a client can only raise it.
const minCheckpointTimeout = 120

// checkpoint has the runtime write an archive of a container, and responds with its path. The statuses and messages
// are the kubelet's.
func (s *Server) checkpoint(w http.ResponseWriter, r *http.Request) {
	pod, ok := s.podOfRequest(w, r)
	if !ok {
		return
	}
	name := r.PathValue("container")
	if !declares(pod, name) {
		http.Error(w, fmt.Sprintf("container %s does not exist", name), http.StatusNotFound)
		return
	}

	var timeout int64
	if values := r.URL.Query()["timeout"]; len(values) > 0 {
		var err error
		if timeout, err = strconv.ParseInt(values[len(values)-1], 10, 64); err != nil {
			http.Error(w, "cannot parse value of timeout parameter", http.StatusNotFound)
			return
		}
	}

	location, err := s.writeCheckpoint(r.Context(), pod, name, timeout)
	if err != nil {
		http.Error(w, fmt.Sprintf("checkpointing of %s/%s/%s failed (%v)", pod.Namespace, pod.Name, name, err), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string][]string{"items": {location}}) // fails only if the client has disconnected
}

func (s *Server) writeCheckpoint(ctx context.Context, pod *v1.Pod, name string, timeout int64) (location string, err error) {
	if timeout < 0 {
		return "", errors.New("the timeout must not be negative")
	}
	id, err := s.runningContainer(ctx, pod, name)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(s.cfg.Checkpoints, 0o700); err != nil {
		return "", err
	}

	file := fmt.Sprintf("checkpoint-%s_%s-%s-%s.tar", pod.Name, pod.Namespace, name, time.Now().Format(time.RFC3339))
	request := &runtimeapi.CheckpointContainerRequest{
		ContainerId: id, Location: filepath.Join(s.cfg.Checkpoints, file), Timeout: max(timeout, minCheckpointTimeout),
	}
	_, err = s.cfg.Runtime.CheckpointContainer(ctx, request)
	return request.Location, err
}

// declares reports whether a pod's spec has a container of any kind with that name.
func declares(pod *v1.Pod, name string) bool {
	regular := slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers)
	return slices.ContainsFunc(regular, func(c v1.Container) bool { return c.Name == name }) ||
		slices.ContainsFunc(pod.Spec.EphemeralContainers, func(c v1.EphemeralContainer) bool { return c.Name == name })
}
