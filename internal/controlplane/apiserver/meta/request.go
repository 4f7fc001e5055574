package meta

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/endpoints/request"
)

// RequestTime returns the time at which the current request was received, and false outside a request. Functions that
// set timestamps use RequestTime instead of the clock, so that they stay pure.
func RequestTime(ctx context.Context) (metav1.Time, bool) {
	received, ok := request.ReceivedTimestampFrom(ctx)
	if !ok {
		return metav1.Time{}, false
	}
	return metav1.Time{Time: received}.Rfc3339Copy(), true
}
