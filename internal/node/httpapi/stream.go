package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/proxy"
	translator "k8s.io/apiserver/pkg/util/proxy"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/cri-streaming/pkg/streaming"
	"k8s.io/cri-streaming/pkg/streaming/portforward"
	"k8s.io/cri-streaming/pkg/streaming/remotecommand"
	"k8s.io/streaming/pkg/httpstream/wsstream"

	"github.com/proa-project/proa/internal/sys/idlecopy"
)

// Labels that node agents put on sandboxes and containers; all CRI implementations use the same ones.
const (
	labelPodUID        = "io.kubernetes.pod.uid"
	labelContainerName = "io.kubernetes.container.name"
)

func (s *Server) exec(w http.ResponseWriter, r *http.Request) {
	opts, err := remotecommand.NewOptions(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	pod, ok := s.podOfRequest(w, r)
	if !ok {
		return
	}
	id, err := s.runningContainer(r.Context(), pod, r.PathValue("container"))
	if err != nil {
		writeStreamError(w, err)
		return
	}
	resp, err := s.cfg.Runtime.Exec(r.Context(), &runtimeapi.ExecRequest{
		ContainerId: id, Cmd: r.URL.Query()["command"], Tty: opts.TTY, Stdin: opts.Stdin, Stdout: opts.Stdout, Stderr: opts.Stderr,
	})
	s.proxyStream(w, r, opts, resp.GetUrl(), err)
}

func (s *Server) attach(w http.ResponseWriter, r *http.Request) {
	opts, err := remotecommand.NewOptions(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	pod, ok := s.podOfRequest(w, r)
	if !ok {
		return
	}
	name := r.PathValue("container")
	id, err := s.runningContainer(r.Context(), pod, name)
	if err != nil {
		s.reads.attachRejected(containerKey{string(pod.UID), name})
		writeStreamError(w, fmt.Errorf("container %s not found in pod %s_%s", name, pod.Name, pod.Namespace))
		return
	}
	// Use the TTY setting from the container spec, because it cannot change after the container is created.
	tty := false
	if spec := containerSpec(pod, name); spec != nil {
		tty = spec.TTY
	}
	resp, err := s.cfg.Runtime.Attach(r.Context(), &runtimeapi.AttachRequest{
		ContainerId: id, Tty: tty, Stdin: opts.Stdin, Stdout: opts.Stdout, Stderr: opts.Stderr && !tty,
	})
	s.proxyStream(w, r, opts, resp.GetUrl(), err)
}

// proxyStream passes an exec or attach request on to the address at which the runtime serves it. Version 5 of the
// WebSocket protocol, which not every runtime supports, is translated to SPDY for an out-of-process runtime.
func (s *Server) proxyStream(w http.ResponseWriter, r *http.Request, opts *remotecommand.Options, location string, err error) {
	target, ok := s.streamURL(w, location, err)
	if !ok {
		return
	}
	handler := s.passTo(target)
	if s.cfg.Streams == nil && wsstream.IsWebSocketRequestWithStreamCloseProtocol(r) {
		handler = translator.NewStreamTranslatorHandler(target, nil, 0, translator.Options{Stdin: opts.Stdin, Stdout: opts.Stdout, Stderr: opts.Stderr, Tty: opts.TTY})
	}
	handler.ServeHTTP(w, r)
}

func (s *Server) portForward(w http.ResponseWriter, r *http.Request) {
	tunnel := wsstream.IsWebSocketRequestWithTunnelingProtocol(r)
	opts := &portforward.V4Options{}
	if !tunnel {
		var err error
		if opts, err = portforward.NewV4Options(r); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
	}
	pod, ok := s.podOfRequest(w, r)
	if !ok {
		return
	}
	id, err := s.runningSandbox(r.Context(), pod)
	if err != nil {
		writeStreamError(w, err)
		return
	}
	resp, err := s.cfg.Runtime.PortForward(r.Context(), &runtimeapi.PortForwardRequest{PodSandboxId: id, Port: opts.Ports})
	target, ok := s.streamURL(w, resp.GetUrl(), err)
	if !ok {
		return
	}
	handler := s.passTo(target)
	if tunnel {
		handler = translator.NewTunnelingHandler(handler)
	}
	handler.ServeHTTP(w, r)
}

// run runs a command without streams. The response is its standard output, followed by its standard error.
func (s *Server) run(w http.ResponseWriter, r *http.Request) {
	pod, ok := s.podOfRequest(w, r)
	if !ok {
		return
	}
	id, err := s.runningContainer(r.Context(), pod, r.PathValue("container"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	resp, err := s.cfg.Runtime.ExecSync(r.Context(), &runtimeapi.ExecSyncRequest{ContainerId: id, Cmd: strings.Split(r.FormValue("cmd"), " ")})
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	case resp.GetExitCode() != 0:
		http.Error(w, fmt.Sprintf("command terminated with exit code %d: %s%s", resp.GetExitCode(), resp.GetStdout(), resp.GetStderr()), http.StatusInternalServerError)
	default:
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(resp.GetStdout(), resp.GetStderr()...))
	}
}

// podOfRequest finds the pod that the request's path names, or responds with 404.
func (s *Server) podOfRequest(w http.ResponseWriter, r *http.Request) (*v1.Pod, bool) {
	pod, ok := s.cfg.Pods.Pod(r.Context(), r.PathValue("namespace"), r.PathValue("pod"))
	if !ok {
		http.Error(w, "pod does not exist", http.StatusNotFound)
		return nil, false
	}
	if uid := r.PathValue("uid"); uid != "" && string(pod.UID) != uid {
		http.Error(w, "pod not found", http.StatusNotFound)
		return nil, false
	}
	return pod, true
}

// runningContainer returns the ID of a running container. It queries the runtime, since the pod's status may be stale.
func (s *Server) runningContainer(ctx context.Context, pod *v1.Pod, name string) (string, error) {
	resp, err := s.cfg.Runtime.ListContainers(ctx, &runtimeapi.ListContainersRequest{Filter: &runtimeapi.ContainerFilter{
		State:         &runtimeapi.ContainerStateValue{State: runtimeapi.ContainerState_CONTAINER_RUNNING},
		LabelSelector: map[string]string{labelPodUID: string(pod.UID), labelContainerName: name},
	}})
	if err != nil {
		return "", err
	}
	id, ok := newestID(resp.GetContainers())
	if !ok {
		return "", fmt.Errorf("container not found (%q)", name)
	}
	return id, nil
}

func (s *Server) runningSandbox(ctx context.Context, pod *v1.Pod) (string, error) {
	resp, err := s.cfg.Runtime.ListPodSandbox(ctx, &runtimeapi.ListPodSandboxRequest{Filter: &runtimeapi.PodSandboxFilter{
		State:         &runtimeapi.PodSandboxStateValue{State: runtimeapi.PodSandboxState_SANDBOX_READY},
		LabelSelector: map[string]string{labelPodUID: string(pod.UID)},
	}})
	if err != nil {
		return "", err
	}
	id, ok := newestID(resp.GetItems())
	if !ok {
		return "", fmt.Errorf("pod not found (%q)", pod.Name+"_"+pod.Namespace)
	}
	return id, nil
}

// newestID returns the ID of the container or sandbox that was created last.
func newestID[T interface {
	GetId() string
	GetCreatedAt() int64
}](items []T) (id string, ok bool) {
	if len(items) == 0 {
		return "", false
	}
	return slices.MaxFunc(items, func(a, b T) int { return cmp.Compare(a.GetCreatedAt(), b.GetCreatedAt()) }).GetId(), true
}

func (s *Server) streamURL(w http.ResponseWriter, location string, err error) (*url.URL, bool) {
	if err != nil {
		writeStreamError(w, err)
		return nil, false
	}
	target, err := url.Parse(location)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return nil, false
	}
	return target, true
}

// passTo returns a handler that forwards a streaming request, such as exec, to the runtime's streaming URL.
func (s *Server) passTo(target *url.URL) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.cfg.Streams == nil {
			proxy.NewUpgradeAwareHandler(target, nil, false, true, proxyErrors{s}).ServeHTTP(idlecopy.Hijacker(w), r)
			return
		}
		r = r.Clone(r.Context())
		r.URL = target
		s.cfg.Streams.ServeHTTP(w, r)
	})
}

// writeStreamError responds with the HTTP status that clients expect for a runtime's error. Nothing is written if the
// client has disconnected.
func writeStreamError(w http.ResponseWriter, err error) { _ = streaming.WriteError(err, w) }

type proxyErrors struct{ s *Server }

var _ proxy.ErrorResponder = proxyErrors{}

func (p proxyErrors) Error(w http.ResponseWriter, r *http.Request, err error) {
	p.s.cfg.Log.Warn("Failed to connect a client to the container runtime's stream", "path", r.URL.Path, "err", err)
	http.Error(w, err.Error(), http.StatusInternalServerError)
}
