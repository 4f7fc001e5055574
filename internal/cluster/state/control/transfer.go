package control

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"
)

// TransferOp is an operation on a volume's data. Package transfer documents them.
type TransferOp string

// The operations of Transfers.Transfer.
const (
	DescribeVolume TransferOp = "describe"
	InspectVolume  TransferOp = "inspect"
	OfferVolume    TransferOp = "offer"
	StageVolume    TransferOp = "stage"
	ProbePeer      TransferOp = "probe"
	PullVolume     TransferOp = "pull"
	PushVolume     TransferOp = "push"
	ReceiveVolume  TransferOp = "receive"
	CompleteVolume TransferOp = "complete"
	VerifyVolume   TransferOp = "verify"
	InstallVolume  TransferOp = "install"
	DiscardVolume  TransferOp = "discard"
)

// TransferRequest has the parameters of all operations.
type TransferRequest struct {
	// Session identifies one move or restore, on all its nodes, and holds its fences.
	Session string `json:"session,omitempty"`
	Volume  string `json:"volume,omitempty"`
	Last    bool   `json:"last,omitempty"`
	// Peer is the other node of a copy.
	Peer Peer `json:"peer,omitzero"`
	// Offer is the source's response to OfferVolume.
	Offer TransferState `json:"offer,omitzero"`
}

// TransferState is a node's response.
type TransferState struct {
	Path     string `json:"path,omitempty"` // of the volume's entry in the storage directory
	Exists   bool   `json:"exists,omitempty"`
	InUse    bool   `json:"inUse,omitempty"`
	Identity string `json:"identity,omitempty"` // of the volume's directory, among those of all hosts
	CanPull  bool   `json:"canPull,omitempty"`
	// Access is the delta.Access of a copy that is staged, and Reserve the space that its writer must leave free.
	Access  string      `json:"access,omitempty"`
	Reserve DiskReserve `json:"reserve,omitzero"`
	// Modified is the time of the last change to any file of a volume that is inspected.
	Modified time.Time `json:"modified,omitzero"`
	// Bytes is the size of a volume that is offered, or how much a session has received.
	Bytes int64 `json:"bytes,omitempty"`
	// Read and Dirty are the scanner.Stats of a pass.
	Read     int64  `json:"read,omitempty"`
	Dirty    int64  `json:"dirty,omitempty"`
	SetAside string `json:"setAside,omitempty"` // where the replaced data is
	Error    string `json:"error,omitempty"`
}

// DiskReserve is a diskspace.Reserve.
type DiskReserve struct {
	Dir    string `json:"dir"`
	Bytes  int64  `json:"bytes"`
	Inodes int64  `json:"inodes"`
}

// Transfers is a node's side of moving and restoring volumes. Client has the same methods.
type Transfers interface {
	// OpenTransfers begins a session, which lasts until ctx is cancelled. The caller must then call wait, which passes the
	// session's state to report from time to time, and returns why the session has ended.
	OpenTransfers(ctx context.Context, session string) (wait func(report func(TransferState)) error, _ error)
	// Transfer runs an operation. Only ReceiveVolume reads the delta.
	Transfer(ctx context.Context, op TransferOp, request TransferRequest, delta io.Reader) (TransferState, error)
	// SendVolume writes the next delta of an offered volume.
	SendVolume(ctx context.Context, request TransferRequest, delta io.Writer) error
}

var _ Transfers = (*Client)(nil)

const (
	transfersPath = "/transfers/"
	// requestHeader has the TransferRequest. A URL would put its permit into audit logs.
	requestHeader = "Proa-Transfer"

	openOp, sendOp TransferOp = "open", "send"
	// heartbeatTimeout is how long either side of a session may be silent.
	heartbeatTimeout = time.Minute
)

// HandleTransfers adds POST /transfers/OPERATION to mux. All methods are POST, so they need the permission to create
// nodes/proxy, as running a command in any of the node's pods does. A session lasts as long as its request for "open", whose
// response is a stream of states.
func HandleTransfers(mux *http.ServeMux, transfers Transfers) {
	mux.HandleFunc("POST "+transfersPath+"{op}", func(w http.ResponseWriter, r *http.Request) {
		var request TransferRequest
		if err := json.Unmarshal([]byte(r.Header.Get(requestHeader)), &request); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}

		switch op := TransferOp(r.PathValue("op")); op {
		case openOp:
			serveSession(w, r, transfers, request.Session)
		case sendOp:
			w.Header().Set("Content-Type", "application/octet-stream")
			_ = transfers.SendVolume(r.Context(), request, impatientWriter{w, backupStallTimeout}) // the receiver reports it
		default:
			writeJSON(w, withError(transfers.Transfer(r.Context(), op, request, r.Body)))
		}
	})
}

func serveSession(w http.ResponseWriter, r *http.Request, transfers Transfers, session string) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	wait, err := transfers.OpenTransfers(ctx, session)
	if err != nil {
		writeJSON(w, withError(TransferState{}, err))
		return
	}

	w.Header().Set("Content-Type", "application/json")
	states := json.NewEncoder(impatientWriter{w, heartbeatTimeout})
	report := func(state TransferState) {
		if states.Encode(state) != nil {
			cancel()
		}
	}
	report(TransferState{})
	_ = wait(report) // the client has disconnected
}

func withError(state TransferState, err error) TransferState {
	if err != nil {
		state.Error = err.Error()
	}
	return state
}
