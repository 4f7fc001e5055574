package cri

import (
	"context"
	"fmt"
	"math"

	"google.golang.org/grpc"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/sys/unixsocket"
)

// maxRequest is the largest request in bytes. Responses are not limited, because that of ExecSync alone may be larger.
const maxRequest = 16 << 20

// Serve serves the CRI on a unix socket that only root may use, until ctx is done; with the image service unless images
// is nil. It calls ready, which may be nil, when clients can connect.
func (s *Service) Serve(ctx context.Context, socket string, images runtimeapi.ImageServiceServer, ready func()) error {
	ln, err := unixsocket.Listen(socket)
	if err != nil {
		return fmt.Errorf("cri socket: %w", err)
	}
	srv := grpc.NewServer(grpc.MaxRecvMsgSize(maxRequest), grpc.MaxSendMsgSize(math.MaxInt32))
	runtimeapi.RegisterRuntimeServiceServer(srv, s)
	if images != nil {
		runtimeapi.RegisterImageServiceServer(srv, images)
	}
	stopped := make(chan struct{})
	defer context.AfterFunc(ctx, func() {
		defer close(stopped)
		srv.Stop() // not gracefully: event streams never end by themselves
	})()
	if ready != nil {
		ready()
	}
	if err := srv.Serve(ln); err != nil && ctx.Err() == nil {
		return fmt.Errorf("cri socket: %w", err)
	}
	<-stopped
	return nil
}
