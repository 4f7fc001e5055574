// Package authn authenticates requests: those of in-process components, of owners of a
// client certificate and of holders of a token. Anonymous requests are accepted only for
// the health and version endpoints.
package authn
