package evict

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Options are the thresholds in KubeletConfiguration format: {"memory.available": "100Mi"}, {"nodefs.available":
// "10%"}, grace periods as durations.
type Options struct {
	Hard, Soft, SoftGrace, MinReclaim map[string]string
	// KeepDefaults keeps the default hard thresholds for signals missing from Hard. If false, a non-nil Hard
	// replaces all defaults, even if it is empty.
	KeepDefaults bool
	// SeparateImageFS is true if images are on a dedicated file system.
	SeparateImageFS bool
}

// Parse returns the thresholds, or all validation errors.
func Parse(w Options) ([]Threshold, field.ErrorList) {
	var errs field.ErrorList
	var out []Threshold
	if w.Hard == nil || w.KeepDefaults {
		out = slices.DeleteFunc(DefaultThresholds(w.SeparateImageFS), func(t Threshold) bool { return w.Hard[string(t.Signal)] != "" })
	}

	grace, invalid := parseGraces(w.SoftGrace, w.Soft)
	add := func(at *field.Path, configured map[string]string, soft bool) {
		for _, name := range slices.Sorted(maps.Keys(configured)) {
			t, err := parseThreshold(at.Key(name), name, configured[name])
			errs = append(errs, err...)
			if t == nil || isIgnored(name) {
				continue
			}
			if soft {
				if _, set := w.SoftGrace[name]; !set {
					errs = append(errs, field.Required(field.NewPath("evictionSoftGracePeriod").Key(name), "required for a soft threshold"))
				}
				t.Soft = true
				t.Grace = grace[name]
			}
			out = append(out, *t)
		}
	}
	add(field.NewPath("evictionHard"), w.Hard, false)
	add(field.NewPath("evictionSoft"), w.Soft, true)
	errs = append(errs, invalid...)
	errs = append(errs, addReclaim(out, w.MinReclaim)...)
	slices.SortStableFunc(out, func(a, b Threshold) int {
		return cmp.Or(cmp.Compare(signalOrder[a.Signal], signalOrder[b.Signal]), cmp.Compare(a.Grace, b.Grace))
	})
	return out, errs
}

// ImageDiskDefaults returns the thresholds that SeparateImageFS would add to those of valid options.
func ImageDiskDefaults(w Options) []Threshold {
	present, _ := Parse(w)
	w.SeparateImageFS = true
	all, _ := Parse(w)
	return slices.DeleteFunc(all, func(t Threshold) bool {
		return slices.ContainsFunc(present, func(p Threshold) bool { return p.Signal == t.Signal && p.Soft == t.Soft })
	})
}

// isIgnored reports whether a signal is valid but has no effect. As in the kubelet, the thresholds of nodefs or imagefs
// cover the containers' file system.
func isIgnored(name string) bool {
	return name == "containerfs.available" || name == "containerfs.inodesFree"
}

// Ignored returns the signals whose thresholds have no effect.
func Ignored(thresholds map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(thresholds)), func(name string) bool { return !isIgnored(name) })
}

func checkSignal(at *field.Path, name string) field.ErrorList {
	if _, known := signalResource[Signal(name)]; known || isIgnored(name) {
		return nil
	}
	return field.ErrorList{field.NotSupported(at, name, slices.Sorted(maps.Keys(signalResource)))}
}

func isDisabled(threshold string) bool { return threshold == "0%" || threshold == "100%" }

// parseThreshold returns nil without an error for a disabled threshold.
func parseThreshold(at *field.Path, name, text string) (*Threshold, field.ErrorList) {
	if errs := checkSignal(at, name); errs != nil {
		return nil, errs
	}
	if isDisabled(text) {
		return nil, nil
	}
	amount, err := parseAmount(text)
	if err != nil {
		return nil, field.ErrorList{field.Invalid(at, text, err.Error())}
	}
	return &Threshold{Signal: Signal(name), Amount: amount}, nil
}

// parseGraces returns the grace periods by signal. One without a soft threshold is valid, and unused. That of a
// disabled threshold is not parsed.
func parseGraces(configured, soft map[string]string) (periods map[string]time.Duration, errs field.ErrorList) {
	periods = map[string]time.Duration{}
	for _, name := range slices.Sorted(maps.Keys(configured)) {
		if isDisabled(soft[name]) {
			continue
		}
		at := field.NewPath("evictionSoftGracePeriod").Key(name)
		errs = append(errs, checkSignal(at, name)...)
		d, err := time.ParseDuration(configured[name])
		if err != nil || d < 0 {
			errs = append(errs, field.Invalid(at, configured[name], "must be a duration like 1m30s, not negative"))
		}
		periods[name] = d
	}
	return periods, errs
}

func addReclaim(thresholds []Threshold, configured map[string]string) (errs field.ErrorList) {
	for _, name := range slices.Sorted(maps.Keys(configured)) {
		at := field.NewPath("evictionMinimumReclaim").Key(name)
		errs = append(errs, checkSignal(at, name)...)
		amount, err := parseAmount(configured[name])
		if err != nil {
			errs = append(errs, field.Invalid(at, configured[name], err.Error()))
			continue
		}
		for i := range thresholds {
			if string(thresholds[i].Signal) == name {
				thresholds[i].MinReclaim = amount
			}
		}
	}
	return errs
}

// parseAmount reads "100Mi" or "10%".
func parseAmount(text string) (Amount, error) {
	if percent, is := strings.CutSuffix(text, "%"); is {
		f, err := strconv.ParseFloat(percent, 64)
		if err != nil || f < 0 || f > 100 {
			return Amount{}, fmt.Errorf("must be between 0%% and 100%%")
		}
		return Amount{Fraction: f / 100}, nil
	}
	q, err := resource.ParseQuantity(text)
	if err != nil {
		return Amount{}, fmt.Errorf("must be a quantity like 100Mi, or a percentage like 10%%")
	}
	if q.Sign() < 0 {
		return Amount{}, fmt.Errorf("must not be negative")
	}
	return Amount{Quantity: q}, nil
}
