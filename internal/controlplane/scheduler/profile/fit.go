package profile

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	configv1 "k8s.io/kube-scheduler/config/v1"

	"github.com/proa-project/proa/internal/kube/saturate"
)

// Fit holds the arguments of NodeResourcesFit.
type Fit struct {
	Strategy  configv1.ScoringStrategyType
	Resources []configv1.ResourceSpec

	shape                  []configv1.UtilizationShapePoint
	ignored, ignoredGroups []string
}

const maxShapeScore = 10

// Ignores reports whether the filter skips a resource. Only extended resources can be ignored.
func (f *Fit) Ignores(name v1.ResourceName) bool {
	group, _, qualified := strings.Cut(string(name), "/")
	return qualified && !strings.HasSuffix(group, "kubernetes.io") && (slices.Contains(f.ignored, string(name)) || slices.Contains(f.ignoredGroups, group))
}

// Score rates the utilization of one resource from 0 to 100. The allocatable amount must be positive.
func (f *Fit) Score(requested, allocatable int64) int64 {
	requested = min(requested, allocatable)
	if f.Strategy == configv1.LeastAllocated {
		return saturate.MulDiv(allocatable-requested, 100, allocatable)
	}
	percent := saturate.MulDiv(requested, 100, allocatable)
	if f.Strategy == configv1.MostAllocated {
		return percent
	}
	return int64(interpolate(f.shape, int32(percent)))
}

// interpolate evaluates a shape, which is flat before its first point and after its last.
func interpolate(shape []configv1.UtilizationShapePoint, percent int32) int32 {
	const scale = 100 / maxShapeScore
	left := shape[0]
	for _, right := range shape[1:] {
		if percent <= right.Utilization {
			return scale*left.Score + scale*(right.Score-left.Score)*max(0, percent-left.Utilization)/(right.Utilization-left.Utilization)
		}
		left = right
	}
	return scale * left.Score
}

func (f *Fit) set(at *field.Path, a configv1.NodeResourcesFitArgs) (err error) {
	f.ignored, f.ignoredGroups = a.IgnoredResources, a.IgnoredResourceGroups
	for i, name := range f.ignored {
		if errs := metavalidation.ValidateLabelName(name, at.Child("ignoredResources").Index(i)); len(errs) > 0 {
			return errs[0]
		}
	}
	for i, group := range f.ignoredGroups {
		if strings.Contains(group, "/") || len(metavalidation.ValidateLabelName(group, at)) > 0 {
			return field.Invalid(at.Child("ignoredResourceGroups").Index(i), group, "must be a name without '/', such as example.com")
		}
	}
	at = at.Child("scoringStrategy")
	s := cmp.Or(a.ScoringStrategy, &configv1.ScoringStrategy{Type: configv1.LeastAllocated})
	f.Strategy = s.Type
	f.Resources, err = weighted(at.Child("resources"), s.Resources, 100)
	return cmp.Or(err, oneOf(at.Child("type"), s.Type, configv1.LeastAllocated, configv1.MostAllocated, configv1.RequestedToCapacityRatio),
		f.setShape(at.Child("requestedToCapacityRatio", "shape"), s.RequestedToCapacityRatio))
}

func (f *Fit) setShape(at *field.Path, ratio *configv1.RequestedToCapacityRatioParam) error {
	if ratio != nil {
		f.shape = ratio.Shape
	}
	if (len(f.shape) > 0) != (f.Strategy == configv1.RequestedToCapacityRatio) {
		return field.Forbidden(at, "must be set if and only if the type is RequestedToCapacityRatio")
	}
	var least int32
	for i, p := range f.shape {
		if err := cmp.Or(inRange(at.Index(i).Child("utilization"), p.Utilization, least, 100), inRange(at.Index(i).Child("score"), p.Score, 0, maxShapeScore)); err != nil {
			return err
		}
		least = p.Utilization + 1
	}
	return nil
}

// weighted sets the defaults of a list of resources, which are CPU and memory with the weight 1.
func weighted(at *field.Path, list []configv1.ResourceSpec, maxWeight int64) ([]configv1.ResourceSpec, error) {
	if len(list) == 0 {
		list = []configv1.ResourceSpec{{Name: "cpu"}, {Name: "memory"}}
	}
	for i := range list {
		list[i].Weight = cmp.Or(list[i].Weight, 1)
		if err := inRange(at.Index(i).Child("weight"), list[i].Weight, 1, maxWeight); err != nil {
			return nil, err
		}
	}
	return list, nil
}
