package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.uber.org/zap"
)

// Peers says how the embedded member and those of other servers connect. All of them have
// certificates of one CA, for the same ServerName.
type Peers struct {
	CAFile, CertFile, KeyFile string
	ServerName                string
	TLS                       *tls.Config // of the same files
	// Listener is where other members connect; nil while there are none. A start needs it as
	// soon as there are, because it waits for the majority.
	Listener net.Listener
}

func (p *Peers) info() transport.TLSInfo {
	if p == nil {
		return transport.TLSInfo{}
	}
	return transport.TLSInfo{CertFile: p.CertFile, KeyFile: p.KeyFile, TrustedCAFile: p.CAFile, ServerName: p.ServerName}
}

func (p *Peers) closeListener() {
	if p != nil && p.Listener != nil {
		p.Listener.Close()
	}
}

// clientTLS returns the configuration for clients of other members. gRPC would look for the
// address in the certificates, which have the ServerName alone.
func (p *Peers) clientTLS() *tls.Config {
	c := p.TLS.Clone()
	c.InsecureSkipVerify = true // VerifyConnection does it
	c.VerifyConnection = func(s tls.ConnectionState) error {
		_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: c.RootCAs, DNSName: p.ServerName})
		return err
	}
	return c
}

// ServePeers answers the members of other servers, and etcd's clients with a certificate of
// the members' CA, on the listener until the store is closed.
func (s *Store) ServePeers(l net.Listener) error {
	if s.peers == nil {
		l.Close()
		return ErrExternal
	}
	s.servePeers(l)
	return nil
}

func (s *Store) stopPeers() {
	if s.stop != nil {
		s.stop()
	}
}

// servePeers serves until stopPeers.
func (s *Store) servePeers(l net.Listener) {
	member := s.member
	peers := s.streams.count(etcdhttp.NewPeerHandler(member.Logger(), member))
	rpc := v3rpc.Server(member, nil, nil)
	config := s.peers.TLS.Clone()
	config.NextProtos = []string{"h2", "http/1.1"}
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
				rpc.ServeHTTP(w, r)
				return
			}
			peers.ServeHTTP(w, r)
		}),
		TLSConfig: config, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: peerIdleTimeout,
		HTTP2: &http.HTTP2Config{MaxConcurrentStreams: math.MaxInt32}, ErrorLog: zap.NewStdLog(member.Logger()),
	}
	go func() {
		if err := server.ServeTLS(peerListener{l}, "", ""); !errors.Is(err, http.ErrServerClosed) {
			member.Logger().Error("Other servers can't reach this one: " + err.Error())
		}
	}()
	s.peerPort.Store(int32(l.Addr().(*net.TCPAddr).Port))
	ctx, cancel := context.WithCancel(context.Background())
	var following sync.WaitGroup
	following.Go(func() { s.followLeader(ctx) })
	s.stop = func() {
		cancel()
		following.Wait()
		_ = server.Close()
		rpc.Stop()
	}
}
