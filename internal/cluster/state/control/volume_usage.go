package control

import (
	"context"
	"errors"
	"net/http"

	"github.com/proa-project/proa/internal/kube/volumeusage"
)

// HandleVolumeUsage adds GET /volume-usage to mux. It has the names and sizes of directories, but none of their data.
func HandleVolumeUsage(mux *http.ServeMux, measure func(context.Context) ([]volumeusage.Directory, error)) {
	mux.HandleFunc("GET /volume-usage", func(w http.ResponseWriter, r *http.Request) {
		found, err := measure(r.Context())
		response := volumeUsage{Directories: found}
		if err != nil {
			response.Error = err.Error()
		}
		writeJSON(w, response)
	})
}

type volumeUsage struct {
	Directories []volumeusage.Directory `json:"directories"`
	Error       string                  `json:"error,omitempty"`
}

// VolumeUsage returns the directories of the node's volumes, and those that no volume owns.
func (c *Client) VolumeUsage(ctx context.Context) ([]volumeusage.Directory, error) {
	response, err := get[volumeUsage](ctx, c, "/volume-usage")
	if response.Error != "" {
		return nil, errors.New(response.Error)
	}
	return response.Directories, err
}
