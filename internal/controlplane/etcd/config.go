package etcd

import (
	"cmp"
	"crypto/tls"
	"errors"
	"log/slog"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// Config selects the embedded member or an external cluster. Exactly one of Dir and
// Endpoints is set.
type Config struct {
	Dir       string      // data directory of the embedded member; created when missing
	Endpoints []string    // URLs of an external cluster
	TLS       *tls.Config // for Endpoints; nil means plain text

	// MustExist makes a Dir without data an error (ErrNoState) instead of a new, empty
	// member: set it for a cluster that has run before.
	MustExist bool

	// Name of the embedded member, unique in its cluster; "" means "proa".
	Name string
	// Peers lets the embedded member and those of other servers connect.
	Peers *Peers
	// Witnesses has the URLs of running members. Start asks them, and those that it remembers, whether the state in Dir
	// is current.
	Witnesses []string
	// ForceNewCluster makes the embedded member the only one, in a new incarnation with the state
	// that it has. It is for a cluster that has lost its quorum.
	ForceNewCluster bool
	// Incarnation is the incarnation of the cluster to Join.
	Incarnation int64

	// NoFsync trades durability for speed; for tests only.
	NoFsync bool
	Logger  *slog.Logger

	tick    time.Duration // raft tick of the embedded member; 0 = defaultTick
	limit   int64         // size of the embedded member's database; 0 = defaultLimit
	contact time.Duration // 0 = defaultContactTimeout
	initial types.URLsMap // peer URLs of the cluster being joined
}

func (c Config) name() string { return cmp.Or(c.Name, memberName) }

func (c Config) contactTimeout() time.Duration { return cmp.Or(c.contact, defaultContactTimeout) }

// Validate returns an error unless c names exactly one store.
func (c Config) Validate() error {
	switch {
	case c.Dir == "" && len(c.Endpoints) == 0:
		return errors.New("etcd: neither a data directory nor endpoints")
	case c.Dir != "" && len(c.Endpoints) != 0:
		return errors.New("etcd: both a data directory and endpoints")
	case c.TLS != nil && c.Dir != "":
		return errors.New("etcd: TLS is for external endpoints only")
	}
	return nil
}

func (c Config) logger() *slog.Logger {
	if c.Logger == nil {
		return slog.Default()
	}
	return c.Logger
}
