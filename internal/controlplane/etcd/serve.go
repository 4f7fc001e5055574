package etcd

import (
	"context"
	"errors"
	"math"
	"net"
	"net/http"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
)

// Serve serves the etcd client API and GET /health on l until ctx is cancelled. It only works for the embedded member.
func (s *Store) Serve(ctx context.Context, l net.Listener) error {
	if s.member == nil {
		return errors.New("etcd: serving the client API requires embedded etcd")
	}
	rpc := v3rpc.Server(s.member, nil, nil)
	defer rpc.Stop()
	mux := http.NewServeMux()
	mux.Handle("/", rpc)
	etcdhttp.HandleHealth(s.member.Logger(), mux, s.member)
	etcdhttp.HandleVersion(mux, s.member)
	protocols := &http.Protocols{}
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	server := &http.Server{
		Handler: mux, Protocols: protocols, ReadHeaderTimeout: 10 * time.Second,
		HTTP2: &http.HTTP2Config{MaxConcurrentStreams: math.MaxInt32}, // an API server uses one stream per watch
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
