package api

import (
	"fmt"
	"io"
	"mime"
	"net/http"

	"github.com/proa-project/proa/internal/runtime/registry/storage"
)

// maxManifest is the size in bytes that the specification asks registries to accept.
const maxManifest = 4 << 20

func (h Handler) getManifest(w http.ResponseWriter, r request) error {
	m, err := h.Storage.Manifest(r.name, r.reference)
	if err != nil {
		return err
	}
	return h.send(w, r, m.Digest, m.MediaType)
}

func (h Handler) putManifest(w http.ResponseWriter, r request) error {
	data, err := io.ReadAll(io.LimitReader(r.Body, maxManifest+1))
	if err != nil {
		return err
	}
	if len(data) > maxManifest {
		return errTooLarge
	}
	contentType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // the header is only a fallback for the manifest's mediaType
	m, err := h.Storage.PutManifest(r.name, r.reference, contentType, data)
	if err != nil {
		return err
	}
	if m.Subject != "" {
		w.Header().Set("OCI-Subject", m.Subject.String())
	}
	if storage.IsTag(r.reference) {
		if err := h.Pushed(Push{Host: r.Host, Repository: r.name, Tag: r.reference, Manifest: m}); err != nil {
			w.Header().Set("Warning", fmt.Sprintf("299 - %+.400q", err.Error()))
		}
	}
	created(w, r, "manifests", m.Digest.String())
	return nil
}

func (h Handler) deleteManifest(w http.ResponseWriter, r request) error {
	err := h.Storage.Delete(r.name, r.reference)
	if err == nil {
		w.WriteHeader(http.StatusAccepted)
	}
	return err
}
