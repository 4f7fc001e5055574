// Package saturate provides saturating arithmetic for numbers from API objects. Validation accepts almost any int32, int64
// or quantity, so plain arithmetic can overflow and make a huge timeout expire immediately, or a huge request appear to
// fit. These functions clamp the result to the range of its type instead.
//
// Saturation loses information: subtracting from a saturated sum does not restore the earlier value. Recompute such a sum.
package saturate

import (
	"math"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"
)

// Integer is a signed integer type of 32 or 64 bits, including time.Duration.
type Integer interface{ ~int | ~int32 | ~int64 }

// limit returns the smallest value of T if negative is set, and the largest otherwise.
func limit[T Integer](negative bool) T {
	largest := int64(math.MaxInt64)
	if int64(T(largest)) != largest {
		largest = math.MaxInt32
	}
	if negative {
		return T(-largest - 1)
	}
	return T(largest)
}

// Add returns a + b, clamped to the range of T.
func Add[T Integer](a, b T) T {
	if sum := a + b; (sum > a) == (b > 0) {
		return sum
	}
	return limit[T](b < 0)
}

// Sub returns a - b, clamped to the range of T.
func Sub[T Integer](a, b T) T {
	if difference := a - b; (difference < a) == (b > 0) {
		return difference
	}
	return limit[T](b > 0)
}

// Mul returns a * b, clamped to the range of T.
func Mul[T Integer](a, b T) T {
	if a == 0 || b == 0 {
		return 0
	}
	negative := (a < 0) != (b < 0)
	if product := a * b; (product < 0) == negative && product/b == a {
		return product
	}
	return limit[T](negative)
}

// MulDiv returns a * b / c. If the product is out of range, the result has the precision of a float64. c must not be 0.
func MulDiv(a, b, c int64) int64 {
	if product := Mul(a, b); product != math.MaxInt64 && product != math.MinInt64 {
		return product / c
	}
	return FromFloat[int64](float64(a) * float64(b) / float64(c))
}

// Int32 converts n to an int32, clamping values that are out of range.
func Int32[T Integer](n T) int32 {
	return int32(min(max(int64(n), math.MinInt32), math.MaxInt32))
}

// FromFloat converts f to an integer, truncating toward zero. NaN becomes 0.
func FromFloat[T Integer](f float64) T {
	switch {
	case math.IsNaN(f):
		return 0
	case f >= float64(limit[T](false)):
		return limit[T](false)
	case f <= float64(limit[T](true)):
		return limit[T](true)
	}
	return T(f)
}

// Forever is the longest duration that Seconds returns: 100 years. It is small enough that 2*Forever fits in a
// time.Duration, and that the current time plus Forever fits in int64 Unix nanoseconds.
const Forever = 100 * 365 * 24 * time.Hour

// Seconds converts a number of seconds to a duration between -Forever and Forever.
func Seconds[T Integer](seconds T) time.Duration {
	const most = int64(Forever / time.Second)
	return time.Duration(min(max(int64(seconds), -most), most)) * time.Second
}

// After returns t.Add(d), with d clamped to ±Forever.
func After(t time.Time, d time.Duration) time.Time {
	return t.Add(min(max(d, -Forever), Forever))
}

// Percent resolves a count or a percentage of total, such as maxSurge. It returns an error for nil, and for a string
// that is not a percentage.
func Percent[T Integer](value *intstr.IntOrString, total T, roundUp bool) (int32, error) {
	// GetScaledValueFromIntOrPercent does not detect overflow. Call it first with a total of 1, which is safe, and use
	// that result to check whether the real total would overflow.
	perUnit, err := intstr.GetScaledValueFromIntOrPercent(value, 1, false)
	if err != nil || value.Type == intstr.Int {
		return Int32(perUnit), err
	}
	if lowerBound := Mul(int64(perUnit), int64(total)); lowerBound != int64(Int32(lowerBound)) {
		return Int32(lowerBound), nil
	}
	scaled, err := intstr.GetScaledValueFromIntOrPercent(value, int(total), roundUp)
	return Int32(scaled), err
}
