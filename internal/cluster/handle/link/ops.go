package link

import (
	"io/fs"
	"os"
	"time"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/pty"
)

// Op names an operation.
type Op string

// The operations, with their parameters and results.
const (
	OpRun    Op = "run"    // Command → exit code; the data are the standard streams
	OpResize Op = "resize" // pty.Size of the running command's terminal
	OpPut    Op = "put"    // File; the data are its content
	OpGet    Op = "get"    // path; the data are its content
	OpExists Op = "exists" // path → bool
	OpRemove Op = "remove" // Removal
	// OpPublish makes the gateway forward the cluster's ports from a Publisher, until the caller disconnects.
	OpPublish Op = "publish"
	// OpAwaitPorts waits until that has happened, and fails if a port other than a LoadBalancer's is not available.
	OpAwaitPorts Op = "await-ports"
	OpPublishOne Op = "publish-one" // Mapping → the caller's port, until the caller disconnects
	OpStartRelay Op = "start-relay" // makes the client start a container in the daemon's network
	OpNetwork    Op = "network"     // → Network
	OpListen     Op = "listen"      // see Conn.Forward
	OpLocalhost  Op = "localhost"   // port; see Conn.DialLocalhost
	OpUnpublish  Op = "unpublish"   // Publisher; ends the session that OpPublish has left behind for it
	opDial       Op = "dial"
)

// Command is a proa command to run in the container.
type Command struct {
	Args, Env []string
	Terminal  bool // standard output is a terminal
	Size      pty.Size
	// Interactive makes that terminal the input too. The client's own is in raw mode.
	Interactive bool
	// UTCOffset is the client's time zone, in seconds.
	UTCOffset int
	// Template names a cluster in another container whose control socket the command needs.
	Template string
	// Linger keeps the command's parent alive after the client has disconnected, because an ephemeral cluster ends with it.
	Linger bool
}

// File describes a file or directory to create, along with its parents.
type File struct {
	Path     string
	Mode     fs.FileMode
	Size     int64 // -1 if unknown
	Modified time.Time
}

// Removal names a tree to delete, except for some of its paths.
type Removal struct {
	Path string
	Keep []string
}

// Mapping pairs TCP ports on localhost. A Client of 0 means any free port.
type Mapping struct{ Client, Container uint16 }

// Network identifies a network namespace. It is empty on other systems than Linux.
type Network struct{ Kernel, Namespace string }

// Publisher identifies a client, which has at most one forwarder for a cluster.
type Publisher struct {
	Network
	ID string
}

// OwnNetwork returns this process's Network.
func OwnNetwork() Network {
	kernel, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, _ := os.Readlink("/proc/self/ns/net")
	return Network{string(kernel), namespace}
}

// Paths in the container. The first three are volumes that all clusters of a daemon share, as those of a host do.
const (
	DefaultData = "/var/lib/proa"
	NamedData   = DefaultData + ".d"
	ImageCache  = DefaultData + "-images"
	// RunDir is a tmpfs for the gateway.
	RunDir = "/run/proa-gateway"
	// ScratchPrefix is followed by digits in the path of a session's working directory, which has its copies of files.
	ScratchPrefix = "/tmp/session-"
	// Gateway is a hard link to proa. It has its own name because the registry denies connections from "proa", which
	// makes them for pods.
	Gateway = "/usr/bin/proa-gateway"
)

// Environment variables of the container.
const (
	NameEnv      = "PROA_CLUSTER"
	EphemeralEnv = "PROA_EPHEMERAL"
)

// ProxyVariables configure an HTTP proxy.
var ProxyVariables = []string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"}

// DataDir returns a cluster's data directory.
func DataDir(name string) string {
	if name == settings.DefaultClusterName {
		return DefaultData
	}
	return NamedData + "/" + name
}

// StateDir returns the directory with the gateway's sockets and the copies of the client's files.
func StateDir(name string) string { return NamedData + "/.driver/" + name }
