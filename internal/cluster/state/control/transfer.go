package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/sys/printable"
)

// TransferRequest has the parameters of all operations on a volume's data. Package transfer documents them.
type TransferRequest struct {
	Volume  string `json:"volume"`
	Session string `json:"session,omitempty"`
	Receive bool   `json:"receive,omitempty"`
	Size    int64  `json:"size,omitempty"`
	Last    bool   `json:"last,omitempty"`
	Holder  string `json:"holder,omitempty"`
}

// TransferState is a node's response to them.
type TransferState struct {
	Session string `json:"session,omitempty"`
	Path    string `json:"path,omitempty"` // of the volume's entry in the storage directory
	Exists  bool   `json:"exists,omitempty"`
	InUse   bool   `json:"inUse,omitempty"`
	// Bytes is the size of a volume that is to be sent, or how much a session has received.
	Bytes    int64  `json:"bytes,omitempty"`
	SetAside string `json:"setAside,omitempty"` // where the replaced data is
	Error    string `json:"error,omitempty"`
}

// Transfers is the node's side of moving or restoring a volume.
type Transfers interface {
	// Open begins a session, which lasts until end is called.
	Open(context.Context, TransferRequest) (state func() TransferState, end func(), err error)
	Send(context.Context, TransferRequest, io.Writer) error
	Receive(context.Context, TransferRequest, io.Reader) (TransferState, error)
	Describe(context.Context, TransferRequest) (TransferState, error)
	Vacate(context.Context, TransferRequest) (TransferState, error)
	Install(context.Context, TransferRequest) (TransferState, error)
	Discard(context.Context, TransferRequest) (TransferState, error)
}

// TransferOp is an operation of Transfers that has no stream.
type TransferOp string

// The operations of Client.Transfer.
const (
	DescribeVolume TransferOp = "describe"
	VacateVolume   TransferOp = "vacate"
	InstallVolume  TransferOp = "install"
	DiscardVolume  TransferOp = "discard"
)

const (
	// heartbeat is the interval at which a node reports the state of a session.
	heartbeat = 500 * time.Millisecond
	// heartbeatTimeout is how long either side of a session may be silent.
	heartbeatTimeout = time.Minute
)

// HandleTransfers adds POST /transfer/OPERATION?request=JSON to mux. All methods are POST, so they need the permission to
// create nodes/proxy, as running a command in any of the node's pods does. A session lasts as long as its request for
// "open", whose response is a stream of states.
func HandleTransfers(mux *http.ServeMux, transfers Transfers) {
	handle := func(op TransferOp, do func(http.ResponseWriter, *http.Request, TransferRequest)) {
		mux.HandleFunc("POST /transfer/"+string(op), func(w http.ResponseWriter, r *http.Request) {
			var request TransferRequest
			if err := json.Unmarshal([]byte(r.URL.Query().Get("request")), &request); err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			do(w, r, request)
		})
	}

	for op, call := range map[TransferOp]func(context.Context, TransferRequest) (TransferState, error){
		DescribeVolume: transfers.Describe, VacateVolume: transfers.Vacate,
		InstallVolume: transfers.Install, DiscardVolume: transfers.Discard,
	} {
		handle(op, func(w http.ResponseWriter, r *http.Request, request TransferRequest) {
			writeJSON(w, withError(call(r.Context(), request)))
		})
	}
	handle("receive", func(w http.ResponseWriter, r *http.Request, request TransferRequest) {
		writeJSON(w, withError(transfers.Receive(r.Context(), request, r.Body)))
	})
	handle("send", func(w http.ResponseWriter, r *http.Request, request TransferRequest) {
		w.Header().Set("Content-Type", "application/octet-stream")
		_ = transfers.Send(r.Context(), request, impatientWriter{w, backupStallTimeout}) // the receiver reports it
	})
	handle("open", func(w http.ResponseWriter, r *http.Request, request TransferRequest) {
		state, end, err := transfers.Open(r.Context(), request)
		if err != nil {
			writeJSON(w, withError(TransferState{}, err))
			return
		}
		defer end()

		w.Header().Set("Content-Type", "application/json")
		for states := json.NewEncoder(impatientWriter{w, heartbeatTimeout}); states.Encode(state()) == nil; {
			if !pace.Sleep(r.Context(), heartbeat) {
				return
			}
		}
	})
}

func withError(state TransferState, err error) TransferState {
	if err != nil {
		state.Error = err.Error()
	}
	return state
}

// TransferError is a failure that a node has reported, unlike one to reach it.
type TransferError string

func (e TransferError) Error() string { return string(e) }

// ErrNoTransfers means that a node lacks the routes of HandleTransfers.
var ErrNoTransfers = errors.New("it runs an earlier release, which cannot move or restore single volumes")

func (c *Client) transfer(ctx context.Context, op TransferOp, request TransferRequest, body io.Reader) (io.ReadCloser, error) {
	encoded, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	resp, err := c.send(ctx, http.MethodPost, "/transfer/"+string(op)+"?request="+url.QueryEscape(string(encoded)), body)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return nil, failed.Err // without the internal URL
	} else if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, errors.Join(ErrNoTransfers, resp.Body.Close())
	}
	return resp.Body, nil
}

// maxState limits a TransferState, in bytes.
const maxState = 64 << 10

// stateReader reads the states in a response. They come from a node, so their text is made safe to print.
type stateReader struct {
	limited *io.LimitedReader
	decoder *json.Decoder
}

func newStateReader(response io.Reader) stateReader {
	limited := &io.LimitedReader{R: response}
	return stateReader{limited, json.NewDecoder(limited)}
}

var errDisconnected = errors.New("the connection was lost")

func (r stateReader) next() (state TransferState, err error) {
	r.limited.N = maxState
	if err := r.decoder.Decode(&state); connectionLost(err) {
		return state, errDisconnected
	} else if err != nil {
		return state, err
	}
	state.SetAside = printable.Line(state.SetAside)
	if state.Error != "" {
		return state, TransferError(printable.Line(state.Error))
	}
	return state, nil
}

// Transfer runs an operation.
func (c *Client) Transfer(ctx context.Context, op TransferOp, request TransferRequest) (TransferState, error) {
	ctx, cancel := c.watched(ctx)
	defer cancel()
	return c.transferWith(ctx, op, request, bytes.NewReader(nil))
}

func (c *Client) transferWith(ctx context.Context, op TransferOp, request TransferRequest, body io.Reader) (TransferState, error) {
	response, err := c.transfer(ctx, op, request, body)
	if err != nil {
		return TransferState{}, err
	}
	defer response.Close()
	return newStateReader(response).next()
}

// OpenTransfer begins a session, and returns its first state. The session lasts until ctx is cancelled or follow returns.
// follow passes each further state to its argument, and returns why the session has ended. The caller must call it.
func (c *Client) OpenTransfer(
	ctx context.Context, request TransferRequest,
) (_ TransferState, follow func(func(TransferState)) error, _ error) {
	ctx, cancel := c.watched(ctx)
	response, err := c.transfer(ctx, "open", request, nil)
	if err != nil {
		cancel()
		return TransferState{}, nil, err
	}
	states := newStateReader(stallReader{response, heartbeatTimeout})
	first, err := states.next()
	if err != nil {
		cancel()
		return first, nil, errors.Join(err, response.Close())
	}

	return first, func(report func(TransferState)) error {
		defer cancel()
		defer response.Close()
		for {
			state, err := states.next()
			if err != nil {
				return err
			}
			report(state)
		}
	}, nil
}

// SendVolume returns the next delta of a session. Only that session notices if the node stalls.
func (c *Client) SendVolume(ctx context.Context, request TransferRequest) (io.ReadCloser, error) {
	return c.transfer(ctx, "send", request, nil)
}

// ReceiveVolume applies a delta to the copy of a session, and returns once that is on disk.
func (c *Client) ReceiveVolume(ctx context.Context, request TransferRequest, delta io.Reader) (TransferState, error) {
	return c.transferWith(ctx, "receive", request, io.NopCloser(delta))
}
