package cri

import (
	"context"
	"fmt"
	"math"

	"google.golang.org/grpc"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/sys/unixsocket"
)

// maxRequest is the maximum request size in bytes. Responses are unlimited, because ExecSync output can exceed this
// size.
const maxRequest = 16 << 20

// Serve serves the CRI on a root-only Unix socket until ctx is done. It also serves the image service if images is not
// nil. The optional ready callback runs once clients can connect.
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
		srv.Stop() // GracefulStop would wait forever for event streams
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
