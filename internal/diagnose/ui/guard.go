package ui

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"sync"
)

const cookieName = "proa-ui"

// guard admits only the browser that presented the token, and only requests from the page itself.
//
// The page is served under a random path, and the session cookie is scoped to that path. Cookies are not isolated by
// port, so the browser would otherwise send the cookie to every other server on this host, such as a pod behind
// `kubectl port-forward`.
type guard struct {
	path   string // the page's path, with leading and trailing slashes
	token  string
	cookie string

	mu   sync.Mutex
	used bool
}

func newGuard() *guard {
	return &guard{path: "/" + randomText(8) + "/", token: randomText(24), cookie: randomText(24)}
}

// randomText returns n random bytes as URL-safe base64.
func randomText(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return base64.RawURLEncoding.EncodeToString(b)
}

// admit reports whether the request may proceed. If not, it has written the response.
func (g *guard) admit(w http.ResponseWriter, r *http.Request) bool {
	switch {
	case !loopbackHost(r.Host):
		// Rejecting other host names prevents DNS rebinding.
		reject(w, "This page is served at 127.0.0.1 and localhost only.")
	case !g.sameOrigin(r):
		reject(w, "Cross-origin requests are not allowed.")
	case g.knows(r):
		if !r.URL.Query().Has("token") {
			return true
		}
		g.enter(w)
	case !r.URL.Query().Has("token"):
		reject(w, "Open the URL that `proa ui` printed.")
	case !g.redeem(r.URL.Query().Get("token")):
		reject(w, "This URL works only once, and has been used or is from an earlier run. Run `proa ui` again for a new one.")
	default:
		http.SetCookie(w, &http.Cookie{Name: cookieName, Value: g.cookie, Path: g.path, HttpOnly: true, SameSite: http.SameSiteStrictMode})
		g.enter(w)
	}
	return false
}

// loopbackHost reports whether a Host header names this host. Any port is accepted, because the browser may connect
// through an SSH tunnel on a different port.
func loopbackHost(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		name = host
	}
	return name == "127.0.0.1" || name == "localhost"
}

// sameOrigin reports whether the request comes from the page itself or is a navigation to it. Browsers send Origin with
// every state-changing request.
func (g *guard) sameOrigin(r *http.Request) bool {
	if origin := r.Header.Get("Origin"); origin != "" {
		return origin == "http://"+r.Host
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "none", "same-origin":
		return true
	}
	return r.URL.Path == g.path && r.Header.Get("Sec-Fetch-Dest") == "document"
}

func (g *guard) knows(r *http.Request) bool {
	for _, c := range r.CookiesNamed(cookieName) {
		if equal(c.Value, g.cookie) {
			return true
		}
	}
	return false
}

// redeem consumes the token. It reports whether the token was valid and unused.
func (g *guard) redeem(token string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.used || !equal(token, g.token) {
		return false
	}
	g.used = true
	return true
}

func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// enter redirects the browser from the login URL, which contains the token, to the dashboard. It uses a meta refresh
// instead of an HTTP redirect. After an HTTP redirect, the browser would still treat the request as cross-site and
// would not send the SameSite cookie.
func (g *guard) enter(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprintf(w, "<!doctype html><link rel=icon href=icon.svg><meta http-equiv=refresh content=\"0;url=%s\"><title>proa</title>", g.path)
}

func reject(w http.ResponseWriter, why string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(http.StatusForbidden)
	fmt.Fprintln(w, why)
}
