package devices

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	pb "k8s.io/kubelet/pkg/apis/dra/v1"
	"k8s.io/kubelet/pkg/apis/dra/v1beta1"

	"github.com/proa-project/proa/internal/node/plugins"
	"github.com/proa-project/proa/internal/sys/blocking"
)

// draCallTimeout is the timeout of each call to a driver, as in the kubelet.
const draCallTimeout = 45 * time.Second

// draClient is the subset of the v1 DRA plugin API that this package uses.
type draClient interface {
	NodePrepareResources(context.Context, *pb.NodePrepareResourcesRequest, ...grpc.CallOption) (*pb.NodePrepareResourcesResponse, error)
	NodeUnprepareResources(context.Context, *pb.NodeUnprepareResourcesRequest, ...grpc.CallOption) (*pb.NodeUnprepareResourcesResponse, error)
}

// driver is a running instance of a DRA driver. During an update there may be several.
type driver struct {
	plugins.Plugin
	conn   *grpc.ClientConn
	client draClient
	health healthClient // nil if the driver does not report device health

	// Guarded by Manager.mu:
	connected bool
	devices   map[deviceID]deviceHealth
}

// checkDriver rejects a name that no ResourceSlice can have, and an endpoint that depends on the agent's working directory.
// When a driver stops, its name selects the slices to delete, and an empty name would select those of every driver.
func checkDriver(p plugins.Plugin) error {
	if len(p.Name) > resourceapi.DriverNameMaxLength || len(validation.IsDNS1123Subdomain(strings.ToLower(p.Name))) > 0 {
		return fmt.Errorf("invalid DRA driver name %q: must be a DNS subdomain of at most %d characters",
			p.Name, resourceapi.DriverNameMaxLength)
	}
	if !filepath.IsAbs(p.Endpoint) {
		return fmt.Errorf("DRA plugin endpoint %q must be an absolute path", p.Endpoint)
	}
	return nil
}

func connectDriver(p plugins.Plugin) (*driver, error) {
	if err := checkDriver(p); err != nil {
		return nil, err
	}
	services := []string{pb.DRAPluginService, v1beta1.DRAPluginService} // supported API versions, newest first
	at := slices.IndexFunc(services, func(s string) bool { return slices.Contains(p.Versions, s) })
	if at < 0 {
		return nil, fmt.Errorf("none of services supported by the plugin (%q) are supported by the kubelet (%q)", p.Versions, services)
	}
	conn, err := plugins.Dial(p.Endpoint)
	if err != nil {
		return nil, err
	}
	d := &driver{
		Plugin: p, conn: conn, client: pb.NewDRAPluginClient(conn), health: newHealthClient(conn, p.Versions), devices: map[deviceID]deviceHealth{},
	}
	if services[at] == v1beta1.DRAPluginService {
		d.client = v1beta1.V1Beta1ClientWrapper{DRAPluginClient: v1beta1.NewDRAPluginClient(conn)}
	}
	return d, nil
}

// watch keeps the connection open and reports connects and disconnects to the callback, until ctx is canceled.
func (d *driver) watch(ctx context.Context, changed func(connected bool)) {
	for {
		state := d.conn.GetState()
		if state == connectivity.Idle {
			d.conn.Connect()
		}
		changed(state == connectivity.Ready)
		if !d.conn.WaitForStateChange(ctx, state) {
			return
		}
	}
}

// prepare calls NodePrepareResources and returns the prepared devices by claim UID.
func (d *driver) prepare(ctx context.Context, claims []*pb.Claim) (map[string][]device, error) {
	defer blocking.On(ctx, "the DRA driver "+d.Name)()
	ctx, cancel := context.WithTimeout(ctx, draCallTimeout)
	defer cancel()
	resp, err := d.client.NodePrepareResources(ctx, &pb.NodePrepareResourcesRequest{Claims: claims})
	if err != nil {
		return nil, callError("NodePrepareResources", err)
	}
	if err := checkResponse("NodePrepareResources", claims, resp.GetClaims()); err != nil {
		return nil, err
	}
	out := map[string][]device{}
	for uid, prepared := range resp.GetClaims() {
		for _, p := range prepared.GetDevices() {
			out[uid] = append(out[uid], device{
				Requests: p.GetRequestNames(), Pool: p.GetPoolName(), Name: p.GetDeviceName(), ShareID: p.ShareId, CDI: p.GetCdiDeviceIds(),
			})
		}
	}
	return out, nil
}

// unprepare undoes prepare.
func (d *driver) unprepare(ctx context.Context, claims []*pb.Claim) error {
	defer blocking.On(ctx, "the DRA driver "+d.Name)()
	ctx, cancel := context.WithTimeout(ctx, draCallTimeout)
	defer cancel()
	resp, err := d.client.NodeUnprepareResources(ctx, &pb.NodeUnprepareResourcesRequest{Claims: claims})
	if err != nil {
		return callError("NodeUnprepareResources", err)
	}
	return checkResponse("NodeUnprepareResources", claims, resp.GetClaims())
}

// callError formats a gRPC error as "<RPC name>: <message>". It deliberately does not wrap err: wrapped gRPC errors are
// reduced to their status message before users see them, which would lose the RPC name.
func callError(call string, err error) error {
	return fmt.Errorf("%s: %s", call, status.Convert(err).Message())
}

// checkResponse returns the first per-claim error in a response. A claim missing from the response is an error too.
func checkResponse[T interface{ GetError() string }](call string, claims []*pb.Claim, resp map[string]T) error {
	missing := 0
	for _, c := range claims {
		result, ok := resp[c.GetUid()]
		if !ok {
			missing++
		} else if text := result.GetError(); text != "" {
			return fmt.Errorf("%s failed for ResourceClaim %s: %s", call, c.GetName(), text)
		}
	}
	if missing > 0 {
		return fmt.Errorf("%s skipped %d ResourceClaims", call, missing)
	}
	return nil
}
