// Package streaming serves the exec, attach and port-forward sessions of the container runtime. A session may be open
// and idle for days, and there may be hundreds, so an idle session uses only a few kilobytes and goroutines.
//
// A CRI request returns a single-use URL. When a client connects to that URL, the server calls the runtime with the
// client's streams.
//
// Older protocol versions are delegated to k8s.io/cri-streaming.
package streaming
