package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/utils/lru"

	"github.com/proa-project/proa/internal/kube/configfile"
)

// EventLimit configures one kind of token bucket of EventRateLimit.
type EventLimit struct {
	Type      string `json:"type"`
	QPS       int32  `json:"qps"`
	Burst     int32  `json:"burst"`
	CacheSize int32  `json:"cacheSize"` // number of buckets; 0 means defaultEventBuckets
}

const defaultEventBuckets = 4096

// eventBucketKeys maps a limit's type to the function that selects an event's bucket.
var eventBucketKeys = map[string]func(Request[*corev1.Event]) string{
	"Server":    func(Request[*corev1.Event]) string { return "" },
	"Namespace": func(r Request[*corev1.Event]) string { return r.GetNamespace() },
	"User":      func(r Request[*corev1.Event]) string { return r.GetUserInfo().GetName() },
	"SourceAndObject": func(r Request[*corev1.Event]) string {
		source, o := r.Object.Source, r.Object.InvolvedObject
		return source.Component + source.Host + o.Kind + o.Namespace + o.Name + string(o.UID) + o.APIVersion
	},
}

func parseEventLimits(data []byte) ([]EventLimit, error) {
	var c struct {
		metav1.TypeMeta `json:",inline"`
		Limits          []EventLimit `json:"limits"`
	}
	if err := configfile.DecodeKind(data, &c, "Configuration", "eventratelimit.admission.k8s.io/v1alpha1"); err != nil {
		return nil, err
	}
	if len(c.Limits) == 0 {
		return nil, errors.New("limits: must not be empty")
	}
	for i, l := range c.Limits {
		switch at := field.NewPath("limits").Index(i); {
		case eventBucketKeys[l.Type] == nil:
			return nil, field.NotSupported(at.Child("type"), l.Type, slices.Sorted(maps.Keys(eventBucketKeys)))
		case l.QPS <= 0:
			return nil, field.Invalid(at.Child("qps"), l.QPS, "must be positive")
		case l.Burst <= 0:
			return nil, field.Invalid(at.Child("burst"), l.Burst, "must be positive")
		case l.CacheSize < 0:
			return nil, field.Invalid(at.Child("cacheSize"), l.CacheSize, "must not be negative")
		}
	}
	return c.Limits, nil
}

// EventRateLimit rejects core/v1 events that exceed any of the limits.
func EventRateLimit(limits []EventLimit) admission.Interface {
	var all []*eventBuckets
	for _, l := range limits {
		all = append(all, &eventBuckets{limit: l, byKey: lru.New(int(cmp.Or(l.CacheSize, defaultEventBuckets)))})
	}
	return Plugin[*corev1.Event]{Resource: corev1.Resource("events"), Operations: onWrite,
		Check: func(_ context.Context, r Request[*corev1.Event]) error {
			var errs []error
			for _, b := range all {
				if key := eventBucketKeys[b.limit.Type](r); !r.IsDryRun() && !b.take(key) {
					errs = append(errs, fmt.Errorf("limit reached on type %s for key %s", b.limit.Type, key))
				}
			}
			if len(errs) > 0 {
				return apierrors.NewTooManyRequestsError(utilerrors.NewAggregate(errs).Error())
			}
			return nil
		}}
}

type eventBuckets struct {
	limit EventLimit
	mu    sync.Mutex
	byKey *lru.Cache
}

func (b *eventBuckets) take(key string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	bucket, ok := b.byKey.Get(key)
	if !ok {
		bucket = flowcontrol.NewTokenBucketRateLimiter(float32(b.limit.QPS), int(b.limit.Burst))
		b.byKey.Add(key, bucket)
	}
	return bucket.(flowcontrol.RateLimiter).TryAccept()
}
