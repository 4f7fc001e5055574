package etcd

import (
	"errors"
	"testing"

	"go.uber.org/zap"
)

func TestAPeerReconnectsAfterALateFailureOfAMessage(t *testing.T) {
	stores, _ := startCluster(t, 2)
	peer := stores[1].member.MemberID().String()
	stream := func() any {
		conn, _ := stores[0].streams.conns.Load(appendStream(peer))
		return conn
	}
	eventually(t, "the peer connects", func() bool { return stream() != nil })
	before := stream()
	stores[0].member.Logger().Warn("peer became inactive (message send to peer failed)",
		zap.String("peer-id", peer), zap.Error(errors.New("failed to write "+peer+" on pipeline (i/o timeout)")))
	eventually(t, "the peer reconnects", func() bool { now := stream(); return now != nil && now != before })
	put(t, stores[0], "after")
}
