// Package execoutput lets a caller of the CRI's ExecSync specify how much output it needs.
//
// ExecSyncRequest has no output limit field, so a runtime buffers up to 16 MiB per stream for every probe and hook. The
// built-in runtime runs in-process and reads the limit from the context. External runtimes never see the limit, so
// callers must still truncate the response.
package execoutput

import "context"

type limitKey struct{}

// WithLimit returns a context that asks for at most limit bytes of each stream.
func WithLimit(ctx context.Context, limit int) context.Context {
	return context.WithValue(ctx, limitKey{}, limit)
}

// Limit returns the output limit stored in ctx, capped at the given maximum. If ctx has no limit, it
// returns the maximum.
func Limit(ctx context.Context, most int) int {
	if limit, ok := ctx.Value(limitKey{}).(int); ok {
		return min(limit, most)
	}
	return most
}
