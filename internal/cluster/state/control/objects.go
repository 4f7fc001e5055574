package control

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"github.com/proa-project/proa/internal/kube/restoring"
)

// HandleObjects adds POST /objects/read and /objects/write, by which a restore reaches the API server's storage.
func HandleObjects(mux *http.ServeMux, storage func() (restoring.Storage, error)) {
	mux.HandleFunc("POST /objects/read", storageHandler(storage, restoring.Storage.ReadObjects))
	mux.HandleFunc("POST /objects/write", storageHandler(storage, restoring.Storage.WriteObjects))
}

func storageHandler[In, Out any](
	storage func() (restoring.Storage, error), call func(restoring.Storage, context.Context, In) (Out, error),
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var request In
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			http.Error(w, "invalid request", http.StatusBadRequest)
			return
		}

		var response Out
		s, err := storage()
		if err == nil {
			response, err = call(s, r.Context(), request)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		writeJSON(w, response)
	}
}

var _ restoring.Storage = (*Client)(nil)

// ReadObjects implements restoring.Storage.
func (c *Client) ReadObjects(ctx context.Context, query restoring.Query) (found restoring.Found, _ error) {
	err := c.exchange(ctx, "/objects/read", query, &found)
	return found, err
}

// WriteObjects implements restoring.Storage. It has no timeout, because the server bounds each of its steps.
func (c *Client) WriteObjects(ctx context.Context, request restoring.Request) (result restoring.Result, _ error) {
	err := c.exchange(ctx, "/objects/write", request, &result)
	return result, err
}

func (c *Client) exchange(ctx context.Context, path string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if body, err = c.post(ctx, path, bytes.NewReader(body)); err != nil {
		return err
	}
	return json.Unmarshal(body, response)
}
