// Package node is the node agent: it runs the pods that are bound to its node.
//
//	API server ── pods ──▶ loop ── podlife.Decide ──▶ actions ──▶ execute ──▶ runtime (CRI), volumes, cgroups
//	     ▲                  ▲                                                        │
//	     └── podstatus ─────┴──────────────────── observe ◀──────────────────────────┘
//
// Package podlife decides what to do with a pod and package podstatus computes its
// status; both are pure. Package loop has a goroutine for each pod, which calls them.
// Package journal persists the memory that must survive the agent, always before an
// action that depends on it starts.
//
// An Agent may be killed and started again at any time: the containers belong to the runtime and keep running, and the
// agent finds them by their labels.
//
//	agent.go       New, Run: how the parts are connected
//	config.go      dependencies and settings
//	pods.go        sources of pods: the API, static pods, leftovers on the node
//	reclaim.go     operations that the eviction manager calls
//	objects.go     API objects that pods refer to
//	latestnode.go  the node object, bypassing the cache
//	ports.go       interfaces of the dependencies
package node
