package images

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/proa-project/proa/internal/sys/unixsocket"
)

// Client calls the store of a running node.
type Client struct {
	http http.Client
}

// Dial returns a client; ok is false if no process listens on the socket.
func Dial(path string) (c *Client, ok bool) {
	conn, err := unixsocket.Dial(context.Background(), path)
	if err != nil {
		return nil, false
	}
	conn.Close()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return unixsocket.Dial(ctx, path)
	}
	return Through(&http.Transport{DialContext: dial, DisableKeepAlives: true}), true
}

// Through returns a client that sends its requests over transport to a handler from NewHandler.
func Through(transport http.RoundTripper) *Client {
	return &Client{http: http.Client{Transport: transport}}
}

// List calls Store.List.
func (c *Client) List(ctx context.Context) (imgs []Image, err error) {
	return imgs, c.call(ctx, http.MethodGet, "/images", &imgs)
}

// Untag calls Store.Untag.
func (c *Client) Untag(ctx context.Context, ref string) (gone []string, err error) {
	return gone, c.call(ctx, http.MethodDelete, "/images?ref="+url.QueryEscape(ref), &gone)
}

// Tag calls Store.Tag.
func (c *Client) Tag(ctx context.Context, ref, name string) (img Image, err error) {
	err = c.call(ctx, http.MethodPut, "/names?"+url.Values{"ref": {ref}, "name": {name}}.Encode(), &img)
	return img, err
}

// Prune calls Store.Prune.
func (c *Client) Prune(ctx context.Context, all bool) (removed []Image, err error) {
	return removed, c.call(ctx, http.MethodDelete, "/unused?all="+strconv.FormatBool(all), &removed)
}

func (c *Client) call(ctx context.Context, method, path string, into any) error {
	resp, err := c.do(ctx, method, path, nil, "")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		var e wireError
		if err := json.NewDecoder(resp.Body).Decode(&e); err != nil {
			return fmt.Errorf("image store: %s", resp.Status)
		}
		return e.err()
	}
	return json.NewDecoder(resp.Body).Decode(into)
}

// Pull calls Store.Pull. It ignores PullOptions.Pinned.
func (c *Client) Pull(ctx context.Context, ref string, opts PullOptions) (Image, error) {
	body, err := json.Marshal(pullRequest{Ref: ref, Platform: opts.Platform, Auth: opts.Auth, Insecure: opts.Insecure})
	if err != nil {
		return Image{}, err
	}
	imgs, err := c.stream(ctx, "/pull", bytes.NewReader(body), "", opts.Progress)
	if err != nil {
		return Image{}, err
	}
	return imgs[0], nil
}

// Import calls Store.Import.
func (c *Client) Import(ctx context.Context, archive io.Reader, opts ImportOptions) ([]Image, error) {
	header, err := json.Marshal(importRequest{Names: opts.Names, BaseName: opts.BaseName, Platform: opts.Platform, Pinned: opts.Pinned})
	if err != nil {
		return nil, err
	}
	// Keep net/http from closing the archive: the server may return an error before reading all of it.
	return c.stream(ctx, "/import", io.NopCloser(archive), string(header), opts.Progress)
}

func (c *Client) do(ctx context.Context, method, path string, body io.Reader, header string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://images"+path, body)
	if err != nil {
		return nil, err
	}
	if header != "" {
		req.Header.Set(importHeader, header)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("image store: %w", err)
	}
	return resp, nil
}

func (c *Client) stream(ctx context.Context, path string, body io.Reader, header string, progress func(Progress)) ([]Image, error) {
	resp, err := c.do(ctx, http.MethodPost, path, body, header)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
		return nil, fmt.Errorf("image store: %s: %s", resp.Status, text)
	}
	for d := json.NewDecoder(resp.Body); ; {
		var m message
		if err := d.Decode(&m); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, fmt.Errorf("image store: the response was interrupted: %w", err)
		}
		switch {
		case m.Error != nil:
			return nil, m.Error.err()
		case m.Images != nil:
			return m.Images, nil
		case m.Progress != nil && progress != nil:
			progress(*m.Progress)
		}
	}
}
