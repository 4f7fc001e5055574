package csi

import (
	"context"
	"path/filepath"
	"testing"

	pb "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
)

type unpublishRecorder struct {
	pb.NodeClient
	called bool
}

func (n *unpublishRecorder) NodeUnpublishVolume(context.Context, *pb.NodeUnpublishVolumeRequest, ...grpc.CallOption) (*pb.NodeUnpublishVolumeResponse, error) {
	n.called = true
	return nil, nil
}

func TestAHalfPublishedBlockVolumeIsUnpublished(t *testing.T) {
	for _, block := range []bool{true, false} {
		node := &unpublishRecorder{}
		err := new(Manager).unpublish(t.Context(), &driver{node: node}, &record{Block: block}, filepath.Join(t.TempDir(), deviceFile))
		if err != nil || node.called != block {
			t.Errorf("block %t: driver called: %t, %v", block, node.called, err)
		}
	}
}
