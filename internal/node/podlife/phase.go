package podlife

// Phase is the stage of a pod's lifecycle on the node. It only moves forward, except when the sandbox is lost (back to
// Preparing) or all containers restart (back to Initializing).
//
//	Admitting ─▶ Preparing ─▶ Initializing ─▶ Running
//	    │            │ ▲            │ ▲         │ │
//	    │            │ └────────────┴─┼─────────┘ │   the sandbox was lost
//	    │            │                └───────────┘   all containers restart
//	    └────────────┴──────▶ Stopping ◀──────────┘   deleted, finished, evicted, …
//	                             │ no process left
//	                             ▼
//	                          Releasing                network, volumes, devices, cgroup
//	                             │ nothing held
//	                             ▼
//	                            Done                   exit records and logs stay until deletion
type Phase string

// The phases, in order.
const (
	Admitting    Phase = "Admitting"
	Preparing    Phase = "Preparing"
	Initializing Phase = "Initializing"
	Running      Phase = "Running"
	Stopping     Phase = "Stopping"
	Releasing    Phase = "Releasing"
	Done         Phase = "Done"
)
