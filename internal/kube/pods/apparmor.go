package pods

import (
	"strings"

	v1 "k8s.io/api/core/v1"
)

// AppArmorFromAnnotation converts a legacy AppArmor annotation value to a profile. It returns nil if the value is
// invalid.
func AppArmorFromAnnotation(value string) *v1.AppArmorProfile {
	local, isLocal := strings.CutPrefix(value, v1.DeprecatedAppArmorBetaProfileNamePrefix)
	switch {
	case value == v1.DeprecatedAppArmorBetaProfileNameUnconfined:
		return &v1.AppArmorProfile{Type: v1.AppArmorProfileTypeUnconfined}
	case value == v1.DeprecatedAppArmorBetaProfileRuntimeDefault:
		return &v1.AppArmorProfile{Type: v1.AppArmorProfileTypeRuntimeDefault}
	case isLocal && local != "":
		return &v1.AppArmorProfile{Type: v1.AppArmorProfileTypeLocalhost, LocalhostProfile: &local}
	}
	return nil
}
