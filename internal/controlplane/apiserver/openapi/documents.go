package openapi

import (
	"bytes"
	"compress/gzip"
	"embed"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"strings"
	"sync"

	"k8s.io/kube-openapi/pkg/handler"
	"k8s.io/kube-openapi/pkg/handler3"
)

//go:embed prebuilt
var prebuilt embed.FS

// Editor derives the documents of another API from the prebuilt ones. A v3 document has a name such as apis/apps/v1,
// and the v2 document has the name "".
type Editor interface {
	// EditIndex edits a map from the name of each v3 document to that of its prebuilt source.
	EditIndex(sources map[string]string)
	EditDocument(name string, document map[string]any)
	// Fingerprint identifies the edits, for clients' caches.
	Fingerprint() string
}

// document is an entry of the v3 index.
type document struct{ source, hash string }

func readPrebuilt(name, ending string) ([]byte, error) {
	if name == "" {
		return prebuilt.ReadFile("prebuilt/v2." + ending + ".gz")
	}
	return prebuilt.ReadFile("prebuilt/v3/" + strings.ReplaceAll(name, "/", "__") + "." + ending + ".gz")
}

// listDocuments returns the v3 documents of the built-in API by name.
func (h *Handler) listDocuments() (map[string]document, error) {
	files, err := fs.Glob(prebuilt, "prebuilt/v3/*.json.gz")
	if err != nil {
		return nil, err
	}
	sources, edits := map[string]string{}, ""
	for _, f := range files {
		name := strings.ReplaceAll(strings.TrimSuffix(path.Base(f), ".json.gz"), "__", "/")
		sources[name] = name
	}
	if h.Editor != nil {
		h.Editor.EditIndex(sources)
		edits = h.Editor.Fingerprint()
	}
	all := map[string]document{}
	for name, source := range sources {
		body, err := readPrebuilt(source, "json")
		if err != nil {
			return nil, err
		}
		all[name] = document{source, hash(append(body, edits...))}
	}
	return all, nil
}

// read returns a document, compressed. An edited one is made on its first request.
func (h *Handler) read(name, source, ending string) ([]byte, error) {
	if h.Editor == nil {
		return readPrebuilt(source, ending)
	}
	get, _ := h.edited.LoadOrStore(name+"."+ending, sync.OnceValues(func() ([]byte, error) {
		body, err := h.edit(name, source)
		switch {
		case err != nil || ending == "json":
		case name == "":
			body, err = handler.ToProtoBinary(body)
		default:
			body, err = handler3.ToV3ProtoBinary(body)
		}
		if err != nil {
			return nil, err
		}
		return compress(body)
	}))
	return get.(func() ([]byte, error))()
}

func (h *Handler) edit(name, source string) ([]byte, error) {
	body, err := readPrebuilt(source, "json")
	if err != nil {
		return nil, err
	}
	if body, err = gunzip(body); err != nil {
		return nil, err
	}
	var decoded map[string]any
	if err := json.Unmarshal(body, &decoded); err != nil {
		return nil, err
	}
	h.Editor.EditDocument(name, decoded)
	return json.Marshal(decoded)
}

func compress(body []byte) ([]byte, error) {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, err := z.Write(body)
	err = errors.Join(err, z.Close())
	return out.Bytes(), err
}
