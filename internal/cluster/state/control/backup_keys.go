package control

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
)

// BackupKeys is what only a running node knows about the encryption of its backups.
type BackupKeys struct {
	Recipients     []string `json:"recipients,omitempty"`     // on an agent, the cluster's
	EncryptsAtRest bool     `json:"encryptsAtRest,omitempty"` // on a server, it runs with keys for that
}

// HandleBackupKeys adds GET /backup/keys to mux.
func HandleBackupKeys(mux *http.ServeMux, find func(context.Context) (BackupKeys, error)) {
	mux.HandleFunc("GET /backup/keys", func(w http.ResponseWriter, r *http.Request) {
		keys, err := find(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		writeJSON(w, keys)
	})
}

// BackupKeys returns the zero value if the node still runs an earlier release, as it does before an upgrade.
func (c *Client) BackupKeys(ctx context.Context) (keys BackupKeys, _ error) {
	ctx, cancel := bounded(ctx)
	defer cancel()
	resp, err := c.do(ctx, http.MethodGet, "/backup/keys")
	if err != nil {
		return keys, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	switch {
	case err != nil || resp.StatusCode == http.StatusNotFound:
		return keys, err
	case resp.StatusCode != http.StatusOK:
		return keys, errors.New(strings.TrimSpace(string(body)))
	}
	err = json.Unmarshal(body, &keys)
	return keys, err
}
