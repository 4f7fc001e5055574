package profile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	configv1 "k8s.io/kube-scheduler/config/v1"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/configfile"
)

// setArgs applies each plugin's arguments, or its defaults.
func (p *Profile) setArgs(at *field.Path, configs []configv1.PluginConfig) error {
	pending := map[string]func(*field.Path, []byte) error{
		"DefaultPreemption":               decoded(p.setPreemption),
		"DynamicResources":                decoded(checkDevices),
		"InterPodAffinity":                decoded(p.setPodAffinity),
		"NodeAffinity":                    decoded(p.setNodeAffinity),
		"NodeResourcesBalancedAllocation": decoded(p.setBalanced),
		"NodeResourcesFit":                decoded(p.Fit.set),
		"PodTopologySpread":               decoded(p.setSpread),
		"VolumeBinding":                   decoded(checkVolumes),
	}
	for i, c := range configs {
		set := pending[c.Name]
		if set == nil {
			return field.Invalid(at.Index(i).Child("name"), c.Name, "not a built-in plugin with arguments, or listed twice")
		}
		args := at.Index(i).Child("args")
		if err := cmp.Or(checkKind(args, c), set(args, c.Args.Raw)); err != nil {
			return err
		}
		delete(pending, c.Name)
	}
	for _, set := range pending {
		if err := set(at, nil); err != nil {
			return err
		}
	}
	return nil
}

// checkKind checks the optional apiVersion and kind of a plugin's arguments.
func checkKind(at *field.Path, c configv1.PluginConfig) error {
	var have struct{ APIVersion, Kind string }
	_ = json.Unmarshal(c.Args.Raw, &have) // the plugin's decoder reports malformed arguments
	version, kind := configv1.SchemeGroupVersion.String(), c.Name+"Args"
	return cmp.Or(oneOf(at.Child("apiVersion"), cmp.Or(have.APIVersion, version), version), oneOf(at.Child("kind"), cmp.Or(have.Kind, kind), kind))
}

func decoded[T any](set func(*field.Path, T) error) func(*field.Path, []byte) error {
	return func(at *field.Path, data []byte) error {
		var args T
		if err := configfile.Decode(data, &args); err != nil {
			return fmt.Errorf("%s: %w", at, err)
		}
		return set(at, args)
	}
}

func (p *Profile) setPreemption(at *field.Path, a configv1.DefaultPreemptionArgs) error {
	p.MinCandidates, p.MinCandidatesPercent = int(ptr.Deref(a.MinCandidateNodesAbsolute, 100)), int(ptr.Deref(a.MinCandidateNodesPercentage, 10))
	return cmp.Or(inRange(at.Child("minCandidateNodesPercentage"), p.MinCandidatesPercent, 0, 100),
		inRange(at.Child("minCandidateNodesAbsolute"), p.MinCandidates, max(0, 1-p.MinCandidatesPercent), math.MaxInt32)) // not both 0
}

func (p *Profile) setPodAffinity(at *field.Path, a configv1.InterPodAffinityArgs) error {
	p.HardAffinityWeight, p.OwnAffinityOnly = int64(ptr.Deref(a.HardPodAffinityWeight, 1)), a.IgnorePreferredTermsOfExistingPods
	return inRange(at.Child("hardPodAffinityWeight"), p.HardAffinityWeight, 0, 100)
}

func (p *Profile) setNodeAffinity(at *field.Path, a configv1.NodeAffinityArgs) (err error) {
	if a.AddedAffinity == nil {
		return nil
	}
	at = at.Child("addedAffinity")
	if terms := a.AddedAffinity.RequiredDuringSchedulingIgnoredDuringExecution; terms != nil {
		p.RequiredNodes, err = nodeaffinity.NewNodeSelector(terms, field.WithPath(at.Child("requiredDuringSchedulingIgnoredDuringExecution")))
	}
	if terms := a.AddedAffinity.PreferredDuringSchedulingIgnoredDuringExecution; len(terms) > 0 && err == nil {
		p.PreferredNodes, err = nodeaffinity.NewPreferredSchedulingTerms(terms, field.WithPath(at.Child("preferredDuringSchedulingIgnoredDuringExecution")))
	}
	return err
}

func (p *Profile) setBalanced(at *field.Path, a configv1.NodeResourcesBalancedAllocationArgs) (err error) {
	p.Balanced, err = weighted(at.Child("resources"), a.Resources, 1)
	for i, r := range p.Balanced {
		if slices.Contains(p.Balanced[:i], r) {
			return field.Duplicate(at.Child("resources").Index(i).Child("name"), r.Name)
		}
	}
	return err
}

func (p *Profile) setSpread(at *field.Path, a configv1.PodTopologySpreadArgs) error {
	if cmp.Or(a.DefaultingType, configv1.SystemDefaulting) == configv1.SystemDefaulting && len(a.DefaultConstraints) == 0 {
		p.SystemSpread, p.Spread = true, []v1.TopologySpreadConstraint{
			{TopologyKey: v1.LabelHostname, WhenUnsatisfiable: v1.ScheduleAnyway, MaxSkew: 3},
			{TopologyKey: v1.LabelTopologyZone, WhenUnsatisfiable: v1.ScheduleAnyway, MaxSkew: 5},
		}
		return nil
	}
	if a.DefaultingType != configv1.ListDefaulting {
		return field.Invalid(at.Child("defaultingType"), a.DefaultingType, "must be List, or System without defaultConstraints")
	}
	p.Spread = a.DefaultConstraints
	seen := map[string]bool{}
	for i, c := range p.Spread {
		at, key := at.Child("defaultConstraints").Index(i), c.TopologyKey+", "+string(c.WhenUnsatisfiable)
		if seen[key] {
			return field.Duplicate(at, key)
		}
		seen[key] = true
		if err := checkConstraint(at, c); err != nil {
			return err
		}
	}
	return nil
}

func checkConstraint(at *field.Path, c v1.TopologySpreadConstraint) error {
	if c.LabelSelector != nil {
		return field.Forbidden(at.Child("labelSelector"), "the selector is that of each pod's Services and controller")
	}
	if errs := metavalidation.ValidateLabelName(c.TopologyKey, at.Child("topologyKey")); len(errs) > 0 {
		return errs[0]
	}
	const honor, ignore = v1.NodeInclusionPolicyHonor, v1.NodeInclusionPolicyIgnore
	return cmp.Or(inRange(at.Child("maxSkew"), c.MaxSkew, 1, math.MaxInt32),
		oneOf(at.Child("whenUnsatisfiable"), c.WhenUnsatisfiable, v1.DoNotSchedule, v1.ScheduleAnyway),
		oneOf(at.Child("nodeAffinityPolicy"), ptr.Deref(c.NodeAffinityPolicy, honor), honor, ignore),
		oneOf(at.Child("nodeTaintsPolicy"), ptr.Deref(c.NodeTaintsPolicy, ignore), honor, ignore))
}

func oneOf[T ~string](at *field.Path, value T, allowed ...T) error {
	if !slices.Contains(allowed, value) {
		return field.NotSupported(at, value, allowed)
	}
	return nil
}

const onlyDefault = "only the default value is supported"

func checkVolumes(at *field.Path, a configv1.VolumeBindingArgs) error {
	switch {
	case ptr.Deref(a.BindTimeoutSeconds, 600) != 600:
		return field.Forbidden(at.Child("bindTimeoutSeconds"), onlyDefault)
	case len(a.Shape) > 0 && !slices.Equal(a.Shape, []configv1.UtilizationShapePoint{{Score: maxShapeScore}, {Utilization: 100}}):
		return field.Forbidden(at.Child("shape"), onlyDefault)
	}
	return nil
}

func checkDevices(at *field.Path, a configv1.DynamicResourcesArgs) error {
	switch {
	case a.FilterTimeout != nil && a.FilterTimeout.Duration != 10*time.Second:
		return field.Forbidden(at.Child("filterTimeout"), onlyDefault)
	case a.BindingTimeout != nil && a.BindingTimeout.Duration != 10*time.Minute:
		return field.Forbidden(at.Child("bindingTimeout"), onlyDefault)
	}
	return nil
}
