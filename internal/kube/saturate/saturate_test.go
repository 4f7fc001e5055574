package saturate

import (
	"math"
	"math/big"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func TestArithmeticIsExactOrSaturates(t *testing.T) {
	checkArithmetic[int32](t, math.MinInt32, math.MaxInt32)
	checkArithmetic[int64](t, math.MinInt64, math.MaxInt64)
}

func checkArithmetic[T Integer](t *testing.T, lowest, highest T) {
	values := []T{lowest, lowest + 1, lowest / 2, -65536, -2, -1, 0, 1, 2, 3, 65536, highest / 2, highest/2 + 1, highest - 1, highest}
	for _, op := range []struct {
		name  string
		got   func(a, b T) T
		exact func(z, a, b *big.Int) *big.Int
	}{{"Add", Add[T], (*big.Int).Add}, {"Sub", Sub[T], (*big.Int).Sub}, {"Mul", Mul[T], (*big.Int).Mul}} {
		for _, a := range values {
			for _, b := range values {
				exact := op.exact(new(big.Int), big.NewInt(int64(a)), big.NewInt(int64(b)))
				want := T(exact.Int64())
				if exact.Cmp(big.NewInt(int64(highest))) > 0 {
					want = highest
				} else if exact.Cmp(big.NewInt(int64(lowest))) < 0 {
					want = lowest
				}
				if got := op.got(a, b); got != want {
					t.Errorf("%s(%d, %d) = %d, want %d", op.name, a, b, got, want)
				}
			}
		}
	}
}

func TestFloatsSaturate(t *testing.T) {
	for f, want := range map[float64]int32{1.9: 1, -1.9: -1, 3e9: math.MaxInt32, math.Inf(-1): math.MinInt32, math.NaN(): 0} {
		if got := FromFloat[int32](f); got != want {
			t.Errorf("FromFloat(%v) = %d, want %d", f, got, want)
		}
	}
}

func TestHugeSecondsStayInTheFuture(t *testing.T) {
	for seconds, want := range map[int64]time.Duration{30: 30 * time.Second, 9999999999: Forever, math.MaxInt64: Forever, math.MinInt64: -Forever} {
		if got := Seconds(seconds); got != want {
			t.Errorf("Seconds(%d) = %v, want %v", seconds, got, want)
		}
	}
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	if at := After(now, math.MaxInt64); at.UnixNano() < now.UnixNano() {
		t.Errorf("%v overflows Unix nanoseconds", at)
	}
}

func TestPercentagesSaturate(t *testing.T) {
	for _, c := range []struct {
		value       string
		total, want int32
		roundUp     bool
	}{
		{"3", 10, 3, false}, {"25%", 10, 2, false}, {"25%", 10, 3, true}, {"100%", math.MaxInt32, math.MaxInt32, true},
		{"150%", math.MaxInt32, math.MaxInt32, true}, {"9223372036854775807%", 1000, math.MaxInt32, true}, {"9223372036854775807%", 0, 0, true},
	} {
		if got, err := Percent(new(intstr.Parse(c.value)), c.total, c.roundUp); got != c.want || err != nil {
			t.Errorf("%s of %d = %d, %v; want %d", c.value, c.total, got, err, c.want)
		}
	}
	if _, err := Percent(new(intstr.FromString("many")), 1, true); err == nil {
		t.Error("a string that is no percentage was accepted")
	}
}

func TestQuantitiesSaturate(t *testing.T) {
	for text, want := range map[string][2]int64{
		"0e999999999": {0, 0}, "1n": {1, 1}, "1500m": {2, 1500}, "5Ei": {5 << 60, math.MaxInt64}, "10P": {1e16, math.MaxInt64},
		"9223372036854775806": {math.MaxInt64 - 1, math.MaxInt64}, "9223372036854775808": {math.MaxInt64, math.MaxInt64},
		"1e999999999": {math.MaxInt64, math.MaxInt64}, "-1e999999999": {math.MinInt64, math.MinInt64},
	} {
		q := resource.MustParse(text)
		if got := [2]int64{Value(q), Milli(q)}; got != want {
			t.Errorf("%s: value and milli value are %d, want %d", text, got, want)
		}
		if bounded := Quantity(q); bounded.Cmp(resource.MustParse("0")) != q.Sign() {
			t.Errorf("%s became %s", text, &bounded)
		}
	}
}

func TestResourcesLeavesItsArgumentUnchanged(t *testing.T) {
	list := v1.ResourceList{"cpu": resource.MustParse("1"), "memory": resource.MustParse("1e30")}
	if got := Resources(list); got.Memory().Value() != math.MaxInt64 || got.Cpu().Value() != 1 || list.Memory().String() != "1e30" {
		t.Errorf("got %v from %v", got, list)
	}
}

func TestMulDivSurvivesAnOverflowingProduct(t *testing.T) {
	if got, want := [3]int64{MulDiv(7, 100, 8), MulDiv(1<<61, 100, 1<<62), MulDiv(1<<62, 100, 2)}, [3]int64{87, 50, math.MaxInt64}; got != want {
		t.Errorf("got %d, want %d", got, want)
	}
}
