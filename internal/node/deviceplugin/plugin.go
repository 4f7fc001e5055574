package deviceplugin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	pb "k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1"

	"github.com/proa-project/proa/internal/node/plugins"
)

// callTimeout is the timeout of each call to a plugin, except ListAndWatch.
const callTimeout = pb.KubeletPreStartContainerRPCTimeoutInSecs * time.Second

// plugin is a device plugin that has registered, in this run or in an earlier one.
type plugin struct {
	resource string
	socket   string // "": it has not registered in this run
	options  *pb.DevicePluginOptions
	cancel   context.CancelFunc // nil if socket is ""

	devices map[string]bool // whether each is healthy, by ID; guarded by Manager.mu

	connect sync.Once
	conn    *grpc.ClientConn
	err     error
}

// stop cancels watch and all calls.
func (p *plugin) stop() {
	if p.cancel != nil {
		p.cancel()
	}
}

func (p *plugin) client() (pb.DevicePluginClient, error) {
	p.connect.Do(func() {
		if p.socket == "" {
			p.err = fmt.Errorf("device plugin of %s is not registered", p.resource)
			return
		}
		p.conn, p.err = plugins.Dial(p.socket)
	})
	if p.err != nil {
		return nil, p.err
	}
	return pb.NewDevicePluginClient(p.conn), nil
}

// watch calls changed with the plugin's devices whenever it reports them, until ctx is canceled or the plugin stops. It
// always returns an error.
func (p *plugin) watch(ctx context.Context, changed func(map[string]bool)) error {
	client, err := p.client()
	if err != nil {
		return err
	}
	defer p.conn.Close()
	stream, err := client.ListAndWatch(ctx, &pb.Empty{}, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		devices := make(map[string]bool, len(resp.GetDevices()))
		for _, d := range resp.GetDevices() {
			devices[d.GetID()] = d.GetHealth() == pb.Healthy
		}
		changed(devices)
	}
}
