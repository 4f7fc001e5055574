package registry

import (
	"bytes"
	"fmt"
	"io"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
)

// maxDepth is the JSON decoder's nesting limit (sigs.k8s.io/json).
const maxDepth = 10000

// nestingCodec rejects an object that exceeds the JSON decoder's nesting limit, because one undecodable object in etcd makes
// every list of its resource fail. A request that was within the limit can exceed it after the server adds managedFields.
type nestingCodec struct{ runtime.Codec }

func (c nestingCodec) Encode(obj runtime.Object, w io.Writer) error {
	var own bytes.Buffer
	out, ok := w.(*bytes.Buffer) // fast path: runtime.Encode passes a buffer
	if !ok {
		out = &own
	}
	begin := out.Len()
	if err := c.Codec.Encode(obj, out); err != nil {
		return err
	}
	if depth := jsonDepth(out.Bytes()[begin:]); depth > maxDepth {
		return apierrors.NewBadRequest(fmt.Sprintf("the object is nested too deeply: with its managed fields it exceeds the max depth of %d", maxDepth))
	}
	if ok {
		return nil
	}
	_, err := own.WriteTo(w)
	return err
}

// jsonDepth returns the maximum nesting depth of objects and arrays. It returns 0 for data that is not JSON or is too
// short to exceed maxDepth.
func jsonDepth(data []byte) (deepest int) {
	if len(data) < 2*maxDepth || data[0] != '{' {
		return 0
	}
	depth, inString := 0, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{' || c == '[':
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			depth--
		}
	}
	return deepest
}
