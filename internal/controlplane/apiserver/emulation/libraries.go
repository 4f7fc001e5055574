package emulation

import (
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apiserver/pkg/util/compatibility"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	basecompatibility "k8s.io/component-base/compatibility"
	"k8s.io/component-base/featuregate"

	"github.com/proa-project/proa/internal/config/kubeversion"
)

// ConfigureLibraries sets the feature gates of k8s.io/apiserver and its CEL libraries to those of the API. Both are
// process-wide, so a process calls it once, before it creates its API server.
func ConfigureLibraries(api kubeversion.API) error {
	if api.Minor() == kubeversion.Latest {
		return nil
	}
	emulated := version.MajorMinor(1, uint(api.Minor()))
	previous := emulated.SubtractMinor(1) // a release accepts only the expressions that its predecessor can evaluate
	effective := compatibility.DefaultComponentGlobalsRegistry.EffectiveVersionFor(basecompatibility.DefaultKubeComponent).(basecompatibility.MutableEffectiveVersion)
	effective.SetEmulationVersion(emulated)
	effective.SetMinCompatibilityVersion(previous)

	gates := utilfeature.DefaultMutableFeatureGate
	if err := gates.SetEmulationVersionAndMinCompatibilityVersion(emulated, previous); err != nil {
		return err
	}
	known, extra := gates.GetAll(), map[string]bool{}
	for _, name := range api.ExtraGates() {
		if _, ok := known[featuregate.Feature(name)]; ok {
			extra[name] = true
		}
	}
	return gates.SetFromMap(extra)
}
