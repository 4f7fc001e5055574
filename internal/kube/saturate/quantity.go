package saturate

import (
	"maps"
	"math"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// Value is like q.Value, but saturates instead of overflowing for a quantity such as 10E.
func Value(q resource.Quantity) int64 { return scaled(q, 0) }

// Milli is like q.MilliValue, but saturates instead of overflowing for a quantity such as 10P.
func Milli(q resource.Quantity) int64 { return scaled(q, resource.Milli) }

func scaled(q resource.Quantity, scale resource.Scale) int64 {
	switch {
	case q.IsZero():
		return 0
	case exceeds(q, scale):
		return limit[int64](q.Sign() < 0)
	}
	return q.ScaledValue(scale)
}

// exceeds reports whether the nonzero quantity q overflows an int64 at the given scale. It uses an exact comparison
// only near the limit, because Cmp is slow for large exponents.
func exceeds(q resource.Quantity, scale resource.Scale) bool {
	switch units := math.Abs(q.AsApproximateFloat64()) / math.Pow10(int(scale)); {
	case units < 9e18:
		return false
	case units > 1e19:
		return true
	}
	return q.Cmp(*resource.NewScaledQuantity(math.MaxInt64, scale)) > 0 || q.Cmp(*resource.NewScaledQuantity(-math.MaxInt64, scale)) < 0
}

// Quantity clamps q to ±math.MaxInt64, so that Cmp, Add and Sub take constant time. On an unclamped value such as
// 1e999999999 or 0e999999999, they would compute a billion digits.
func Quantity(q resource.Quantity) resource.Quantity {
	bounded, _ := bound(q)
	return bounded
}

func bound(q resource.Quantity) (bounded resource.Quantity, changed bool) {
	switch {
	case q.IsZero() && q.Format == resource.DecimalExponent:
		return resource.Quantity{Format: resource.DecimalSI}, true
	case !q.IsZero() && exceeds(q, 0):
		return *resource.NewQuantity(int64(q.Sign())*math.MaxInt64, resource.DecimalSI), true
	}
	return q, false
}

// Resources clamps each quantity in list to ±math.MaxInt64. It never modifies list, and returns list itself if no entry
// changes.
func Resources(list v1.ResourceList) v1.ResourceList {
	result, cloned := list, false
	for name, q := range list {
		if bounded, changed := bound(q); changed {
			if !cloned {
				result, cloned = maps.Clone(list), true
			}
			result[name] = bounded
		}
	}
	return result
}
