package subresource

import (
	"bufio"
	"bytes"
	"cmp"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"

	"k8s.io/apimachinery/pkg/util/proxy"
	translator "k8s.io/apiserver/pkg/util/proxy"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/wsstream"

	"github.com/proa-project/proa/internal/sys/idlecopy"
)

// connection proxies a client's connection to a node. The streaming protocol runs end to end between the client and the
// node. The API server only relays bytes, so an idle session uses little memory.
type connection struct {
	location *url.URL     // URL of the node's endpoint
	local    http.Handler // the node's handler, if the node runs in this process
	kubelet  http.RoundTripper
	errors   proxy.ErrorResponder
	streams  translator.Options // stream options of an exec or attach session
}

// session serves exec and attach.
func (c connection) session(w http.ResponseWriter, r *http.Request) {
	if !wsstream.IsWebSocketRequestWithStreamCloseProtocol(r) {
		c.pass(w, r)
		return
	}
	rejected := &rejectedSession{ResponseWriter: w, header: http.Header{}}
	if c.local != nil {
		c.pass(rejected, r)
	} else {
		c.passWebSocket(rejected, r)
	}
	switch {
	case rejected.hijacked:
	case rejected.status == http.StatusForbidden && c.local == nil:
		// The node rejected this WebSocket protocol version. Fall back to SPDY, which every node agent supports.
		translator.NewStreamTranslatorHandler(c.location, c.kubelet, 0, c.streams).ServeHTTP(w, r)
	default:
		http.Error(w, strings.TrimSpace(rejected.text.String()), cmp.Or(rejected.status, http.StatusBadGateway))
	}
}

// portForward proxies a port-forward session to the node. The client may use SPDY, or SPDY tunneled over a WebSocket.
func (c connection) portForward(w http.ResponseWriter, r *http.Request) {
	pass := http.HandlerFunc(c.pass)
	translator.NewTranslatingHandler(pass, translator.NewTunnelingHandler(pass), wsstream.IsWebSocketRequestWithTunnelingProtocol).ServeHTTP(w, r)
}

func (c connection) pass(w http.ResponseWriter, r *http.Request) {
	if c.local == nil || !httpstream.IsUpgradeRequest(r) {
		proxy.NewUpgradeAwareHandler(c.location, c.kubelet, false, true, c.errors).ServeHTTP(idlecopy.Hijacker(w), r)
		return
	}
	r = r.Clone(r.Context())
	r.URL = c.location
	c.local.ServeHTTP(w, r)
}

// passWebSocket proxies a WebSocket connection to the node. If the node rejects the connection, it relays the node's
// error response.
func (c connection) passWebSocket(w http.ResponseWriter, r *http.Request) {
	(&httputil.ReverseProxy{
		Transport: c.kubelet,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL, p.Out.Host = c.location, ""
			p.SetXForwarded()
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, "error dialing backend: "+err.Error(), http.StatusInternalServerError)
		},
	}).ServeHTTP(idlecopy.Hijacker(w), r)
}

// rejectedSession is a ResponseWriter that holds back a node's rejection of an exec or attach session, so that the
// server can retry with another protocol.
type rejectedSession struct {
	http.ResponseWriter
	header   http.Header
	status   int
	text     bytes.Buffer
	hijacked bool
}

func (r *rejectedSession) Header() http.Header    { return r.header }
func (r *rejectedSession) WriteHeader(status int) { r.status = status }

// maxReason is the maximum number of bytes kept from the response body when a node rejects a session.
const maxReason = 32 << 10

func (r *rejectedSession) Write(p []byte) (int, error) {
	r.text.Write(p[:min(len(p), maxReason-r.text.Len())])
	return len(p), nil
}

func (r *rejectedSession) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(r.ResponseWriter).Hijack()
	r.hijacked = err == nil
	return conn, buffered, err
}
