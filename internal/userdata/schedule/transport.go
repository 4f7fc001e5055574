package schedule

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// stallTimeout is how long a connection may make no progress.
	stallTimeout = 2 * time.Minute
	// outageTimeout is how long a request is repeated, with delays that double from firstDelay to maxDelay.
	outageTimeout        = time.Minute
	firstDelay, maxDelay = 500 * time.Millisecond, 10 * time.Second
)

// retry repeats a request until it succeeds, fails for good, or has outlasted s.patience.
func (s *s3) retry(ctx context.Context, request func() error) error {
	err := request()
	deadline := time.Now().Add(s.patience)
	for delay := firstDelay; s.isTemporary(err) && time.Now().Before(deadline); delay = min(2*delay, maxDelay) {
		if !pace.Sleep(ctx, delay) {
			return err
		}
		err = request()
	}
	return err
}

// isTemporary reports whether err is that of an outage. An endpoint that has never accepted a request is more likely wrong.
func (s *s3) isTemporary(err error) bool {
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		status := response.StatusCode
		isServers := status >= http.StatusInternalServerError && status != http.StatusNotImplemented && !isFull(err)
		// S3 also reports these with the statuses 200 and 400.
		hasTemporaryCode := slices.Contains([]string{"InternalError", "SlowDown", "RequestTimeout"}, response.Code)
		return isServers || hasTemporaryCode || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
	}
	_, isNetworks := errors.AsType[net.Error](err)
	return s.reached.Load() && (isNetworks || errors.Is(err, io.ErrUnexpectedEOF))
}

// transport sends all requests to the endpoint as it is written, and notes that it has accepted one.
type transport struct {
	network http.RoundTripper
	store   *s3
}

var signedRegion = regexp.MustCompile(`/\d{8}/([^/]+)/s3/aws4_request`)

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	c, bucket := t.store.config, t.store.place.Name
	host := c.endpoint.Host
	if c.lookup() == minio.BucketLookupDNS || c.lookup() == minio.BucketLookupAuto && s3utils.IsVirtualHostSupported(*c.endpoint, bucket) {
		host = bucket + "." + host
	}

	// The library replaces Amazon's endpoints from a table, by dual-stack ones, and by us-east-1 for a region that it does
	// not know. It has no option against that. The signature covers the host.
	region := signedRegion.FindStringSubmatch(r.Header.Get("Authorization"))
	if s3utils.IsAmazonEndpoint(*c.endpoint) && r.URL.Host != host && region != nil {
		r = r.Clone(r.Context())
		r.URL.Host = host
		r.Host = host
		r = signer.SignV4(*r, c.AccessKeyID, c.SecretAccessKey, c.SessionToken, region[1])
	}

	response, err := t.network.RoundTrip(r)
	if isDropped := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET); err == nil || isDropped {
		t.store.reached.Store(true)
	}
	return response, err
}

// dial returns a connection that is closed when ctx is cancelled.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: 30 * time.Second}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return impatientConn{conn}, nil
}

// impatientConn fails after stallTimeout without progress in either direction. A deadline for a whole request would not
// suit a download of unknown size.
type impatientConn struct{ net.Conn }

func (c impatientConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // it fails only if the connection is closed
	return c.Conn.Read(p)
}

func (c impatientConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout))
	return c.Conn.Write(p)
}
