// Package httpapi serves the node's HTTPS endpoint, which the API server and monitoring tools use for logs, exec, attach,
// port-forward, pods, stats and metrics. Paths, parameters, status codes and messages are those of upstream's kubelet.
//
// Clients authenticate with a certificate signed by the cluster CA or with a bearer token. Each request is authorized as an
// access to a node subresource. Logs are read from files. Streams are served directly by an in-process runtime, or proxied
// to the URL that an external runtime returns. The server has no persistent state.
package httpapi
