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

func TestAHalfPublishedVolumeIsUnpublishedOnlyInItsMode(t *testing.T) {
	for _, c := range []struct {
		block bool
		name  string
		want  bool
	}{{true, deviceFile, true}, {true, mountDir, false}, {false, deviceFile, false}, {false, mountDir, true}} {
		node := &unpublishRecorder{}
		err := new(Manager).unpublish(t.Context(), &driver{node: node}, &record{Block: c.block}, filepath.Join(t.TempDir(), c.name))
		if err != nil || node.called != c.want {
			t.Errorf("block %t, path %s: driver called: %t, %v", c.block, c.name, node.called, err)
		}
	}
}
