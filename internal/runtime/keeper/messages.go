package keeper

import (
	"encoding/json"
	"errors"
	"syscall"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
)

// Method is the name of a request in the protocol.
type Method string

// These constants name the methods of the Keeper interface. Events, Exec and Attach turn the connection into a stream.
const (
	MethodStartSandbox    Method = "StartSandbox"
	MethodStopSandbox     Method = "StopSandbox"
	MethodReleaseSandbox  Method = "ReleaseSandbox"
	MethodRemoveSandbox   Method = "RemoveSandbox"
	MethodSandbox         Method = "Sandbox"
	MethodSandboxes       Method = "Sandboxes"
	MethodCreate          Method = "Create"
	MethodStart           Method = "Start"
	MethodRun             Method = "Run"
	MethodSignal          Method = "Signal"
	MethodRemove          Method = "Remove"
	MethodContainer       Method = "Container"
	MethodContainers      Method = "Containers"
	MethodEvents          Method = "Events"
	MethodExec            Method = "Exec"
	MethodAttach          Method = "Attach"
	MethodResize          Method = "Resize"
	MethodReopenLog       Method = "ReopenLog"
	MethodUpdateResources Method = "UpdateResources"
	MethodCheckpoint      Method = "Checkpoint"
	MethodStats           Method = "Stats"
	MethodPrepareSeccomp  Method = "PrepareSeccomp"
	MethodVersion         Method = "Version"
	MethodUpgrade         Method = "Upgrade"
	MethodShutdown        Method = "Shutdown"
)

// These constants name the requests of FileStore.
const (
	MethodFiles      Method = "Files"
	MethodFile       Method = "File"
	MethodStoreFile  Method = "StoreFile"
	MethodDropFile   Method = "DropFile"
	MethodLeaseFiles Method = "LeaseFiles"
)

// LeaseRequest is the request of MethodLeaseFiles. Without End, the grace period begins when the connection closes.
type LeaseRequest struct {
	Grace time.Duration
	End   bool `json:",omitempty"`
}

// These request and response bodies are used only on the wire, not in the Keeper interface.
type (
	IDRequest     struct{ ID string }
	SignalRequest struct {
		ID     string
		Signal syscall.Signal
		All    bool
	}
	ResizeRequest struct {
		ID   string
		Size WindowSize
	}
	UpdateRequest struct {
		ID        string
		Resources *specs.LinuxResources
	}
	CheckpointRequest struct{ ID, Dir string }
	StatsRequest      struct{ IDs []string }
	UpgradeRequest    struct{ Path string }
	ShutdownRequest   struct{ Force bool }
	// ExecRequest is the body of an Exec request. Files specifies which of stdin, stdout and stderr are attached as
	// descriptors, in that order. Exec.Outputs follow them.
	ExecRequest struct {
		ContainerID string
		Process     *specs.Process
		TTY         bool
		Files       [3]bool
		Persistent  bool `json:",omitempty"`
	}
	// ExecStarted is the first response to Exec, with the terminal's descriptor if there is one. An ExitStatus follows
	// when the process has exited.
	ExecStarted struct{ PID int }
	// ExecSignal may be sent by the client while the process runs.
	ExecSignal struct {
		Signal syscall.Signal
		// Release undoes Exec.Persistent: the keeper closes its copies of the outputs.
		Release bool `json:",omitempty"`
	}
	// AttachStarted is the response to Attach. It is sent along with the client's ends of the stdin, stdout and stderr
	// pipes; Stdin and Stderr report whether those two pipes are included. Closing the connection ends the session.
	// An error follows if the keeper ends the output early.
	AttachStarted struct{ Stdin, Stderr, TTY bool }
)

// errorHead is the frame head of an error response. A successful response has an empty head.
type errorHead struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	ID      string `json:"id,omitempty"` // container ID of a StartError
}

var codes = map[string]error{
	"notFound": ErrNotFound, "exists": ErrExists, "notRunning": ErrNotRunning,
	"invalid": ErrInvalid, "busy": ErrBusy, "unavailable": ErrUnavailable,
}

// maxMessage is the maximum length of an error message in bytes. Errors are sent in the frame header, whose size is
// limited.
const maxMessage = 16 << 10

// EncodeError encodes err as a response's frame head. It returns "" if err is nil.
func EncodeError(err error) string {
	if err == nil {
		return ""
	}
	head := errorHead{Code: "error", Message: err.Error()}
	if len(head.Message) > maxMessage {
		head.Message = head.Message[:maxMessage]
	}
	if start, ok := errors.AsType[*StartError](err); ok {
		head.Code, head.ID = "start", start.ID
	}
	for code, sentinel := range codes {
		if errors.Is(err, sentinel) {
			head.Code = code
		}
	}
	text, merr := json.Marshal(head)
	if merr != nil {
		return `{"code":"error","message":"an error that could not be encoded"}`
	}
	return string(text)
}

// DecodeError decodes the error from a response's frame head. It returns nil if head is empty.
func DecodeError(head string) error {
	if head == "" {
		return nil
	}
	var e errorHead
	if err := json.Unmarshal([]byte(head), &e); err != nil {
		return errors.New(head)
	}
	if e.Code == "start" {
		return &StartError{ID: e.ID, Message: e.Message}
	}
	return &remoteError{message: e.Message, is: codes[e.Code]}
}

// remoteError is an error received from the proa-keeper process.
type remoteError struct {
	message string
	is      error // the sentinel that errors.Is finds; nil = none
}

func (e *remoteError) Error() string { return e.message }
func (e *remoteError) Unwrap() error { return e.is }

// AttachRequest is the request of MethodAttach.
type AttachRequest struct {
	IDRequest
	NoStdin bool `json:",omitempty"`
}
