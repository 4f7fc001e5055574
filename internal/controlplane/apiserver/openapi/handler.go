package openapi

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha512"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/munnerz/goautoneg"
	"k8s.io/apiserver/pkg/server/mux"
	"k8s.io/kube-openapi/pkg/handler"
	"k8s.io/kube-openapi/pkg/handler3"
	"k8s.io/kube-openapi/pkg/validation/spec"
)

// Handler serves /openapi/v2 and /openapi/v3: the prebuilt files, merged with the
// specifications of custom resources.
type Handler struct {
	// V2 and V3 hold the specifications of custom resources; the CRD server and CRDHandler update them.
	V2 *handler.OpenAPIService
	V3 *handler3.OpenAPIService

	// Aggregated serves the v3 documents of aggregated APIs. Nil if there are none.
	Aggregated AggregatedSpecs
	// Editor is nil if the prebuilt documents are served as they are.
	Editor Editor

	custom *mux.PathRecorderMux // serves only the documents of custom resources
	index  func() (map[string]document, error)
	// customNames has the name of each v3 document of custom resources.
	customNames sync.Map
	edited      sync.Map // from file name to a function that returns its content
}

// AggregatedSpecs serves the v3 documents of aggregated group versions.
type AggregatedSpecs interface {
	// Remote returns the group versions as paths: apis/<group>/<version>.
	Remote() []string
	// OpenAPI serves the document of a group version. It returns false if the group version is not aggregated.
	OpenAPI(w http.ResponseWriter, r *http.Request, path string) bool
}

// NewHandler returns a handler of the prebuilt specifications.
func NewHandler() *Handler {
	h := &Handler{V2: handler.NewOpenAPIService(emptyV2()), V3: handler3.NewOpenAPIService(), custom: mux.NewPathRecorderMux("openapi")}
	h.V2.RegisterOpenAPIVersionedService(v2Path, h.custom)
	if err := h.V3.RegisterOpenAPIV3VersionedService(v3Path, h.custom); err != nil {
		panic(err) // cannot happen: the input is constant
	}
	h.index = sync.OnceValues(h.listDocuments)
	return h
}

const (
	v2Path = "/openapi/v2"
	v3Path = "/openapi/v3"
)

// Install registers the paths in m.
func (h *Handler) Install(m *mux.PathRecorderMux) {
	m.Handle(v2Path, http.HandlerFunc(h.serveV2))
	m.Handle(v3Path, http.HandlerFunc(h.serveIndex))
	m.HandlePrefix(v3Path+"/", http.HandlerFunc(h.serveV3))
}

// emptyV2 returns a document without definitions.
func emptyV2() *spec.Swagger {
	return &spec.Swagger{SwaggerProps: spec.SwaggerProps{
		Swagger:     "2.0",
		Info:        &spec.Info{InfoProps: spec.InfoProps{Title: "Kubernetes", Version: "custom"}},
		Paths:       &spec.Paths{},
		Definitions: spec.Definitions{},
	}}
}

// EmptyV2 returns the document to which the CRD server adds custom resources.
func EmptyV2() *spec.Swagger { return emptyV2() }

// encoding is a document media type, with its file extension and the Accept types that select it.
type encoding struct {
	ending, contentType string
	accepts             []string
}

var (
	v2Encodings = []encoding{
		{"json", "application/json", []string{"json"}},
		{"pb", "application/com.github.proto-openapi.spec.v2.v1.0+protobuf",
			[]string{"com.github.proto-openapi.spec.v2.v1.0+protobuf", "com.github.proto-openapi.spec.v2@v1.0+protobuf"}},
	}
	v3Encodings = []encoding{
		{"json", "application/json", []string{"json"}},
		{"pb", "application/com.github.proto-openapi.spec.v3.v1.0+protobuf",
			[]string{"com.github.proto-openapi.spec.v3.v1.0+protobuf", "com.github.proto-openapi.spec.v3@v1.0+protobuf"}},
	}
)

// negotiate returns the encoding that the client prefers.
func negotiate(r *http.Request, encodings []encoding) *encoding {
	accept := cmp.Or(r.Header.Get("Accept"), "*/*")
	for _, clause := range goautoneg.ParseAccept(accept) {
		if clause.Type != "application" && clause.Type != "*" {
			continue
		}
		for i := range encodings {
			for _, a := range encodings[i].accepts {
				if clause.SubType == a || clause.SubType == "*" {
					return &encodings[i]
				}
			}
		}
	}
	return nil
}

func (h *Handler) serveV2(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Vary", "Accept, Accept-Encoding")
	e := negotiate(r, v2Encodings)
	if e == nil {
		w.WriteHeader(http.StatusNotAcceptable)
		return
	}
	static, err := h.read("", "", e.ending)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	custom, err := h.fetch(v2Path, e.contentType)
	if err != nil || len(custom) < leastDefinitions {
		serve(w, r, e, static)
		return
	}
	merged, err := merge(e, static, custom)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", e.contentType)
	w.Header().Set("Etag", strconv.Quote(hash(merged)))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(merged))
}

// leastDefinitions is a size threshold in bytes. An OpenAPI document below this size, in JSON or protobuf, defines no
// custom resources, so it need not be parsed.
const leastDefinitions = 200

// merge adds the OpenAPI document of custom resources to the prebuilt document. For protobuf, it concatenates the two
// messages. For JSON, it merges only the "definitions" and "paths" objects.
func merge(e *encoding, staticGzip, custom []byte) ([]byte, error) {
	static, err := gunzip(staticGzip)
	if err != nil {
		return nil, err
	}
	if e.ending == "pb" {
		// Put the prebuilt document last, so that its title and version win when the protobuf is decoded.
		return append(custom, static...), nil
	}
	var a, b map[string]json.RawMessage
	if err := json.Unmarshal(static, &a); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(custom, &b); err != nil {
		return nil, err
	}
	for _, key := range []string{"paths", "definitions"} {
		if a[key], err = mergeObjects(a[key], b[key]); err != nil {
			return nil, err
		}
	}
	return json.Marshal(a)
}

// mergeObjects merges two JSON objects; a's value is kept for keys that both have.
func mergeObjects(a, b json.RawMessage) (json.RawMessage, error) {
	if len(b) == 0 {
		return a, nil
	}
	var joined, own map[string]json.RawMessage
	if err := json.Unmarshal(b, &joined); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(a, &own); err != nil {
		return nil, err
	}
	maps.Copy(joined, own)
	return json.Marshal(joined)
}

// fetch reads a document that the CRD server publishes.
func (h *Handler) fetch(path, accept string) ([]byte, error) {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	r.Header.Set("Accept", accept)
	w := httptest.NewRecorder()
	h.custom.ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		return nil, fmt.Errorf("custom resources' OpenAPI: status %d", w.Code)
	}
	return w.Body.Bytes(), nil
}

// Names returns the names in the v3 index. Unlike the index, which has their hashes, it builds no document.
func (h *Handler) Names() ([]string, error) {
	known, err := h.index()
	names := slices.Collect(maps.Keys(known))
	for name := range h.customNames.Range {
		names = append(names, name.(string))
	}
	if h.Aggregated != nil {
		names = append(names, h.Aggregated.Remote()...)
	}
	return names, err
}

// serveIndex serves the list of v3 documents, each with the hash of its content.
func (h *Handler) serveIndex(w http.ResponseWriter, r *http.Request) {
	known, err := h.index()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	index := handler3.OpenAPIV3Discovery{Paths: map[string]handler3.OpenAPIV3DiscoveryGroupVersion{}}
	if body, err := h.fetch(v3Path, "application/json"); err == nil {
		if err := json.Unmarshal(body, &index); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
	}
	for gv, d := range known {
		index.Paths[gv] = handler3.OpenAPIV3DiscoveryGroupVersion{ServerRelativeURL: hashedURL(gv, d.hash)}
	}
	if h.Aggregated != nil {
		// List aggregated APIs without a content hash, because their documents may change at any time.
		for _, gv := range h.Aggregated.Remote() {
			index.Paths[gv] = handler3.OpenAPIV3DiscoveryGroupVersion{ServerRelativeURL: path.Join(v3Path, gv)}
		}
	}
	body, err := json.Marshal(index)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Etag", strconv.Quote(hash(body)))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

func hashedURL(gv, hash string) string {
	u := url.URL{Path: path.Join(v3Path, gv), RawQuery: url.Values{"hash": {hash}}.Encode()}
	return u.String()
}

func (h *Handler) serveV3(w http.ResponseWriter, r *http.Request) {
	gv := strings.TrimPrefix(r.URL.Path, v3Path+"/")
	if h.Aggregated != nil && h.Aggregated.OpenAPI(w, r, gv) {
		return
	}
	known, err := h.index()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	want, ok := known[gv]
	if !ok {
		h.custom.ServeHTTP(w, r)
		return
	}
	w.Header().Set("Vary", "Accept, Accept-Encoding")
	e := negotiate(r, v3Encodings)
	if e == nil {
		w.WriteHeader(http.StatusNotAcceptable)
		return
	}
	if requestedHash := r.URL.Query().Get("hash"); requestedHash != "" {
		if requestedHash != want.hash {
			http.Redirect(w, r, hashedURL(gv, want.hash), http.StatusMovedPermanently)
			return
		}
		w.Header().Set("Cache-Control", "public, immutable")
		w.Header().Set("Expires", time.Now().AddDate(1, 0, 0).Format(time.RFC1123))
	}
	body, err := h.read(gv, want.source, e.ending)
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	w.Header().Set("Etag", strconv.Quote(want.hash))
	serve(w, r, e, body)
}

// serve writes a gzip file, decompressed for clients that don't accept gzip.
func serve(w http.ResponseWriter, r *http.Request, e *encoding, file []byte) {
	w.Header().Set("Content-Type", e.contentType)
	if w.Header().Get("Etag") == "" {
		w.Header().Set("Etag", strconv.Quote(hash(file)))
	}
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(file))
		return
	}
	body, err := gunzip(file)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

func hash(b []byte) string { return fmt.Sprintf("%X", sha512.Sum512(b)) }

func gunzip(b []byte) ([]byte, error) {
	z, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(z)
}
