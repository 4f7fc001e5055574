// Package registry is the cluster's image registry (`proa up --registry`).
//
//	docker push ─▶ loopback ─▶ api ─▶ storage
//	                            │        ▲
//	                   new tag  │        │ read-only
//	                            ▼        │
//	          every node's image store ─▶ API server (Gateway)
//
// One server hosts the Registry and announces it in a ConfigMap. When a tag is pushed, it makes every node pull the
// image, so that the next pod finds it unpacked. Nodes never connect to the registry's port: a Finder sends their pulls
// to any API server, which authenticates them and forwards to the hosting server.
//
// Package loopback decides who may connect, api speaks the OCI distribution protocol, and storage owns the files.
package registry
