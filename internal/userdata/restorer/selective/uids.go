package selective

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"regexp"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/kube/stored"
)

// derivedUID returns the same UUID for the same arguments, so that a repeated restore finds its objects.
func derivedUID(seed, saved types.UID) types.UID {
	sum := sha256.Sum256([]byte(seed + "/" + saved))
	sum[6] = sum[6]&0x0f | 0x40 // the version and variant of any other UID
	sum[8] = sum[8]&0x3f | 0x80
	return types.UID(fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16]))
}

var uuidPattern = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// replaceUIDs returns a copy of an object with other UIDs, and whether any has changed. Controllers also put UIDs into labels,
// selectors, names and statuses, so it replaces them in the encoding, whose lengths stay the same. The data of ConfigMaps and
// Secrets is users' data, and stays.
func replaceUIDs(o stored.Object, uids map[types.UID]types.UID) (_ stored.Object, isChanged bool, _ error) {
	if len(uids) == 0 {
		return clone(o), false, nil
	}
	object := clone(o)
	putBack := takeData(object)
	data, err := stored.Encode(object)
	if err != nil {
		return nil, false, err
	}

	replaced := uuidPattern.ReplaceAllFunc(data, func(uid []byte) []byte {
		if other := uids[types.UID(uid)]; len(other) == len(uid) {
			return []byte(other)
		}
		return uid
	})
	if object, err = stored.Decode(replaced); err != nil {
		return nil, false, fmt.Errorf("%s: %w", stored.Title(o), err)
	}
	putBack(object)
	return object, !bytes.Equal(replaced, data), nil
}

// takeData removes the data of a ConfigMap or Secret, and returns a function that gives it to another.
func takeData(object stored.Object) (putBack func(stored.Object)) {
	switch o := object.(type) {
	case *v1.Secret:
		data := o.Data
		o.Data = nil
		return func(to stored.Object) { to.(*v1.Secret).Data = data }
	case *v1.ConfigMap:
		data, binary := o.Data, o.BinaryData
		o.Data = nil
		o.BinaryData = nil
		return func(to stored.Object) {
			to.(*v1.ConfigMap).Data = data
			to.(*v1.ConfigMap).BinaryData = binary
		}
	}
	return func(stored.Object) {}
}
