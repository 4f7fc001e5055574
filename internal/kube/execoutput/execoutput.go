// Package execoutput lets a caller of the CRI's ExecSync specify how much output it needs.
//
// The request has no field for that, so a runtime buffers up to 16 MiB per stream for every probe and hook. The
// built-in runtime shares the server's memory and honors this hint. An external runtime never sees it: callers must
// still truncate the response.
package execoutput

import "context"

type limitKey struct{}

// WithLimit returns a context that asks for at most limit bytes of each stream.
func WithLimit(ctx context.Context, limit int) context.Context {
	return context.WithValue(ctx, limitKey{}, limit)
}

// Limit returns the limit that ctx asks for, but no more than most.
func Limit(ctx context.Context, most int) int {
	if limit, ok := ctx.Value(limitKey{}).(int); ok {
		return min(limit, most)
	}
	return most
}
