package registry

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/storage/etcd3"
)

// discardVersion marks a destination of Discard. Real resource versions are numbers.
const discardVersion = "discard"

// Discard returns an empty object as the destination of a write whose result the caller does not read. The storage needs
// a destination for its type, but does not decode what it has written into this one.
func Discard[T metav1.Object](empty T) T {
	empty.SetResourceVersion(discardVersion)
	return empty
}

// discardingDecoder leaves the destinations of Discard as they are.
type discardingDecoder struct{ etcd3.Decoder }

func (d discardingDecoder) Decode(value []byte, destination runtime.Object, revision int64) error {
	if m, ok := destination.(metav1.Object); ok && m.GetResourceVersion() == discardVersion {
		return nil
	}
	return d.Decoder.Decode(value, destination, revision)
}
