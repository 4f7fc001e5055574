package apiserver

import (
	goversion "go/version"
	"runtime"

	"k8s.io/apimachinery/pkg/util/version"
	apiversion "k8s.io/apimachinery/pkg/version"
	"k8s.io/component-base/compatibility"
)

// KubernetesVersion is the release whose API is served.
const KubernetesVersion = "1.37.2"

// gitVersion is the server version reported to clients: the Kubernetes version with "+proa" as semver build metadata.
const gitVersion = "v" + KubernetesVersion + "+proa"

// effectiveVersion makes /version report proa's version instead of the k8s.io/apiserver default.
type effectiveVersion struct {
	compatibility.MutableEffectiveVersion
}

func newEffectiveVersion() compatibility.EffectiveVersion {
	v := version.MustParse(KubernetesVersion)
	floor := v.WithPatch(0).SubtractMinor(3)
	return effectiveVersion{compatibility.NewEffectiveVersion(v, false, floor, floor)}
}

func (e effectiveVersion) Info() *apiversion.Info {
	info := e.MutableEffectiveVersion.Info()
	info.GitVersion, info.GitTreeState, info.GitCommit, info.BuildDate = gitVersion, "clean", "", ""
	info.GoVersion = goversion.Lang(runtime.Version())
	return info
}
