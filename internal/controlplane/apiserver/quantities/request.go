package quantities

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"reflect"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/endpoints/handlers/responsewriters"
	"k8s.io/apiserver/pkg/endpoints/request"
	"sigs.k8s.io/yaml"
)

// Codecs wraps a serializer so that its decoders reject out-of-range quantities before decoding. This covers creates, updates,
// and the results of JSON patches and merge patches.
type Codecs struct {
	runtime.NegotiatedSerializer
	scheme *runtime.Scheme
}

// NewCodecs wraps the codecs of a scheme.
func NewCodecs(codecs runtime.NegotiatedSerializer, scheme *runtime.Scheme) Codecs {
	return Codecs{codecs, scheme}
}

// DecoderToVersion returns a decoder that checks quantities. The serializer must come from SupportedMediaTypes.
func (c Codecs) DecoderToVersion(serializer runtime.Decoder, version runtime.GroupVersioner) runtime.Decoder {
	d := decoder{Decoder: c.NegotiatedSerializer.DecoderToVersion(serializer, version), scheme: c.scheme}
	for _, info := range c.SupportedMediaTypes() {
		if serializer == info.Serializer || serializer == info.StrictSerializer {
			d.mediaType = info.MediaType
		}
	}
	return d
}

type decoder struct {
	runtime.Decoder
	scheme    *runtime.Scheme
	mediaType string
}

func (d decoder) Decode(data []byte, defaults *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	kind, check := d.open(data)
	if t := d.typeOf(kind, defaults, into); t != nil {
		if err := check(t); err != nil {
			return nil, nil, err
		}
	}
	return d.Decoder.Decode(data, defaults, into)
}

// typeOf returns the Go type that the serializer will decode a request body into, or nil if decoding will fail. It takes the
// kind and version from the first source that has them: the body, the defaults (from the URL), or the destination object.
func (d decoder) typeOf(kind schema.GroupVersionKind, defaults *schema.GroupVersionKind, into runtime.Object) reflect.Type {
	var fallbacks []schema.GroupVersionKind
	if defaults != nil {
		fallbacks = append(fallbacks, *defaults)
	}
	if into != nil {
		kinds, _, err := d.scheme.ObjectKinds(into)
		if err != nil {
			// If the destination's type is not in the scheme, the serializer decodes directly into that type.
			return reflect.TypeOf(into).Elem()
		}
		fallbacks = append(fallbacks, kinds...)
	}
	for _, fallback := range fallbacks {
		kind.Kind = cmp.Or(kind.Kind, fallback.Kind)
		if kind.Version == "" {
			kind.Group, kind.Version = fallback.Group, fallback.Version
		}
	}
	return d.scheme.AllKnownTypes()[kind]
}

// protobufPrefix is the magic number at the start of a Kubernetes protobuf object.
const protobufPrefix = "k8s\x00"

// open returns the kind that a request body declares, and a function that checks the body's quantities given its Go type.
// Parse errors are ignored here, because the serializer rejects the same body later.
func (d decoder) open(data []byte) (kind schema.GroupVersionKind, check func(reflect.Type) error) {
	switch d.mediaType {
	case runtime.ContentTypeProtobuf:
		var envelope runtime.Unknown
		_ = envelope.Unmarshal(bytes.TrimPrefix(data, []byte(protobufPrefix)))
		return envelope.GroupVersionKind(), func(t reflect.Type) error { return shapeOf(t).scanProtobuf(envelope.Raw) }
	case runtime.ContentTypeYAML:
		data, _ = yaml.YAMLToJSON(data)
	}
	if named, err := json.DefaultMetaFactory.Interpret(data); err == nil {
		kind = *named
	}
	return kind, func(t reflect.Type) error { return CheckJSON(data, t) }
}

// Patches checks the quantities in strategic merge patches and server-side apply patches, which k8s.io/apiserver converts to
// objects without using a codec.
type Patches struct {
	// TypeOf returns the type that a request patches, or nil if it is not built in.
	TypeOf   func(*request.RequestInfo) reflect.Type
	MaxBytes int64 // maximum body size to scan; the patch handler rejects larger bodies
	Codecs   runtime.NegotiatedSerializer
}

// Wrap returns a handler that rejects patches with out-of-range quantities and passes all other requests to next.
func (p Patches) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if info, ok := request.RequestInfoFrom(r.Context()); ok && r.Method == http.MethodPatch {
			if err := p.check(r, p.TypeOf(info)); err != nil {
				responsewriters.ErrorNegotiated(apierrors.NewBadRequest(err.Error()), p.Codecs, schema.GroupVersion{Group: info.APIGroup, Version: info.APIVersion}, w, r)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// check validates the quantities in a patch request. It replaces r.Body so that the next handler can still read it.
func (p Patches) check(r *http.Request, t reflect.Type) error {
	contentType := r.Header.Get("Content-Type")
	isApply := strings.HasPrefix(contentType, string(types.ApplyYAMLPatchType))
	if t == nil || shapeOf(t) == nil || !isApply && !strings.HasPrefix(contentType, string(types.StrategicMergePatchType)) {
		return nil
	}
	patch, err := io.ReadAll(io.LimitReader(r.Body, p.MaxBytes+1))
	if err != nil {
		return err
	}
	r.Body = io.NopCloser(bytes.NewReader(patch))
	if isApply {
		patch, _ = yaml.YAMLToJSON(patch) // the patch handler reports invalid YAML
	}
	return CheckJSON(patch, t)
}
