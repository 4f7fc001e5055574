package cri

import (
	"context"
	"time"

	"google.golang.org/grpc"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/kube/saturate"
)

// requestTimeout is the default of the kubelet's runtimeRequestTimeout.
const requestTimeout = 2 * time.Minute

// timeoutOf returns how long an external runtime may take for a request, as with the kubelet. Zero means no limit.
func timeoutOf(request any) time.Duration {
	switch r := request.(type) {
	case *runtimeapi.PullImageRequest:
		return 0
	case *runtimeapi.RunPodSandboxRequest:
		return 2 * requestTimeout
	case *runtimeapi.StopContainerRequest:
		return saturate.Add(requestTimeout, saturate.Seconds(r.Timeout))
	case *runtimeapi.CheckpointContainerRequest:
		return max(requestTimeout, saturate.Seconds(r.Timeout))
	case *runtimeapi.ExecSyncRequest:
		if r.Timeout == 0 {
			return 0
		}
		return saturate.Add(requestTimeout, saturate.Seconds(r.Timeout))
	}
	return requestTimeout
}

// withTimeout is a gRPC interceptor that applies timeoutOf.
func withTimeout(
	ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	if timeout := timeoutOf(request); timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	return invoke(ctx, method, request, reply, conn, options...)
}
