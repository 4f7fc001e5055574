package kubeversion

import (
	"fmt"
	"strings"
	"testing"
)

func selection(version, gates, apis string) Selection {
	return Selection{version, strings.Fields(gates), strings.Fields(apis)}
}

func TestResolve(t *testing.T) {
	const policies = "admissionregistration.k8s.io/v1beta1"
	for _, c := range []struct{ version, gates, apis, want string }{
		{"", "", "", "1.38 [] []"},
		{"v1.34.0", "", "", "1.34 [] []"},
		{"1.33", "", "", "serves 1.34 to 1.38"},
		{"1.39", "", "", "serves 1.34 to 1.38"},
		{"1.34-rc", "", "", "unsupported"},
		{"1.34", "ImageVolume=true PodLevelResources=true EnvFiles=false", "", "1.34 [ImageVolume] []"},
		{"1.34", "ImageVolume=true ImageVolume=false", "", "1.34 [] []"},
		{"1.37", "SidecarContainers=true ImageVolume=true", "", "1.37 [] []"},
		{"1.35", "ImageVolume=false", "", "1.35 [] []"},
		{"1.36", "ImageVolume=false", "", `"ImageVolume": it is on`},
		{"1.35", "KubeletCrashLoopBackOffMax=false", "", `"KubeletCrashLoopBackOffMax": it is on`},
		{"1.35", "ImageVolume", "", `"ImageVolume": want`},
		{"1.35", "imagevolume=true", "", `"imagevolume": unknown`},
		{"1.35", "AllAlpha=true", "", "name each one"},
		{"1.34", "NodeDeclaredFeatures=true", "", "added in 1.35"},
		{"1.37", "H2CContainerProbe=true", "", "1.37 [H2CContainerProbe] []"},
		{"1.38", "SidecarContainers=true CgroupOptions=true", "", `"CgroupOptions": proa does not implement`},
		{"1.36", "GenericWorkload=true", "", `"GenericWorkload": proa does not implement`},
		{"1.35", "RestartAllContainersOnContainerExits=true", "", "needs NodeDeclaredFeatures=true"},
		{"1.34", "StorageVersionMigrator=true", "", "from Kubernetes 1.35"},
		{"1.34", "MutatingAdmissionPolicy=true", "", "needs the runtime config " + policies},
		{"1.34", "MutatingAdmissionPolicy=true", policies, "[" + policies + "/mutatingadmissionpolicies "},
		{"1.34", "", policies, "1.34 [] []"},
		{"1.34", "", "networking.k8s.io/v1beta1/ipaddresses=false networking.k8s.io/v1beta1", "[networking.k8s.io/v1beta1/servicecidrs]"},
		{"1.37", "", "networking.k8s.io/v1beta1", "does not serve"},
		{"1.34", "", "apps/v1=true api/alpha=false scheduling.k8s.io/v1alpha1=false", "1.34 [] []"},
		{"1.34", "", "apps/v1=false", `"apps/v1": it is on`},
		{"1.34", "", "storagemigration.k8s.io/v1", "does not serve"},
		{"1.34", "", "api/all=true", `"api/all"`},
	} {
		api, err := selection(c.version, c.gates, c.apis).Resolve()
		got := fmt.Sprint(api.Minor(), api.ExtraGates(), api.BetaResources())
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

func TestGateThatIsOnOnlyInProaCanBeTurnedOff(t *testing.T) {
	if api, err := selection("", "ContainerStopSignals=false", "").Resolve(); err != nil || !api.Lacks(Rule, "stop-signals") {
		t.Errorf("got %v, %v", api, err)
	}
}

// Components never see a gate, so one without a row would be turned off with no effect.
func TestGateThatIsTurnedOffChangesTheAPI(t *testing.T) {
	missing := func(a API) int { return len(a.Missing(Field)) + len(a.Missing(Rule)) + len(a.Missing(Plugin)) }
	for _, gate := range Facts(Gate) {
		if !gate.off {
			continue
		}
		api, err := selection(gate.on.String(), gate.Subject+"=false", "").Resolve()
		if err != nil || missing(api) <= missing(API{minor: gate.on}) {
			t.Errorf("%s=false removes no field, rule or plugin from %s: %v", gate.Subject, gate.on, err)
		}
	}
}

func TestChangesOfACluster(t *testing.T) {
	have := selection("1.35", "DRADeviceTaints=false", "")
	for _, c := range []struct{ version, gates, want string }{
		{"", "", "{1.35 [DRADeviceTaints=false] []} <nil>"},
		{"v1.37.0", None, "{1.37 [] []} <nil>"},
		{"1.36", "", `"DRADeviceTaints": it is on`},
		{"1.36", "", "The cluster remembers that setting"},
		{"1.34", "", "cannot lower"},
	} {
		if got := fmt.Sprint(have.With(selection(c.version, c.gates, ""))); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

// After Oldest is raised, this test names the rows to delete.
func TestEveryFactSeparatesTheOldestVersionFromTheLatest(t *testing.T) {
	for _, kind := range []Kind{Resource, Field, Rule, Plugin, Role, Enum, Required, Optional, Atomic, Renamed} {
		for _, f := range Facts(kind) {
			if (API{minor: Oldest}).holds(f) || !(API{}).holds(f) {
				t.Errorf("%s %s does not", kind, f.Subject)
			}
		}
	}
	for m := Oldest; m <= Latest; m++ {
		if got, err := ParseMinor(m.Release()); got != m {
			t.Errorf("the release of %s is %q: %v", m, m.Release(), err)
		}
	}
}
