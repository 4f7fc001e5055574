package core

import (
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	netutils "k8s.io/utils/net"

	"github.com/proa-project/proa/internal/controlplane/apiserver/meta"
)

// checkAddresses validates clusterIP, clusterIPs, ipFamilies and ipFamilyPolicy
// together.
func checkAddresses(s, old *corev1.Service) field.ErrorList {
	if s.Spec.Type == corev1.ServiceTypeExternalName {
		return nil // checkExternalName verifies that the address fields are unset
	}
	ips, path := s.Spec.ClusterIPs, field.NewPath("spec", "clusterIPs")
	errs := meta.Join(checkSingularIP(path, s), checkFamilies(&s.Spec))
	invalid := checkIPValues(path, s, old)
	errs = append(errs, invalid...)
	if len(ips) > 2 {
		errs = append(errs, field.Invalid(path, ips, "may only hold up to 2 values"))
	}
	if len(invalid) > 0 {
		return errs // further checks would report the same values again
	}
	if len(ips) > 1 {
		dual, err := netutils.IsDualStackIPStrings(ips)
		if err != nil {
			errs = append(errs, field.InternalError(path, errors.New("failed to check for dual stack with error:"+err.Error())))
		}
		if !dual {
			errs = append(errs, field.Invalid(path, ips, "may specify no more than one IP for each IP family"))
		}
	}
	if Headless(s) {
		return errs
	}
	for i, ip := range ips {
		if i < len(s.Spec.IPFamilies) && slices.Contains(ipFamilies, s.Spec.IPFamilies[i]) && s.Spec.IPFamilies[i] != familyOf(ip) {
			errs = append(errs, field.Invalid(path.Index(i), ip, fmt.Sprintf("expected an %s value as indicated by `ipFamilies[%v]`", s.Spec.IPFamilies[i], i)))
		}
	}
	return errs
}

func checkSingularIP(path *field.Path, s *corev1.Service) field.ErrorList {
	ip, ips := s.Spec.ClusterIP, s.Spec.ClusterIPs
	switch {
	case ip == "" && len(ips) > 0:
		return field.ErrorList{field.Invalid(path, ips, "must be empty when `clusterIP` is not specified")}
	case ip != "" && len(ips) == 0:
		return field.ErrorList{field.Required(path, "")}
	case ip != "" && ips[0] != ip:
		return field.ErrorList{field.Invalid(path, ips, "first value must match `clusterIP`")}
	}
	return nil
}

var ipFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}

func checkFamilies(spec *corev1.ServiceSpec) field.ErrorList {
	var errs field.ErrorList
	path := field.NewPath("spec", "ipFamilies")
	seen := meta.Seen[corev1.IPFamily]{}
	for i, family := range spec.IPFamilies {
		errs = append(errs, meta.Supported(path.Index(i), family, ipFamilies...)...)
		if seen.Again(family) {
			errs = append(errs, field.Duplicate(path.Index(i), family))
		}
	}
	if spec.IPFamilyPolicy != nil {
		errs = append(errs, meta.Supported(field.NewPath("spec", "ipFamilyPolicy"), *spec.IPFamilyPolicy,
			corev1.IPFamilyPolicySingleStack, corev1.IPFamilyPolicyPreferDualStack, corev1.IPFamilyPolicyRequireDualStack)...)
	}
	return errs
}

func checkIPValues(path *field.Path, s, old *corev1.Service) field.ErrorList {
	var errs field.ErrorList
	var stored []string
	if old != nil {
		stored = old.Spec.ClusterIPs
	}
	for i, ip := range s.Spec.ClusterIPs {
		if i == 0 && ip == corev1.ClusterIPNone {
			if len(s.Spec.ClusterIPs) > 1 {
				errs = append(errs, field.Invalid(path, s.Spec.ClusterIPs, "'None' must be the first and only value"))
			}
			continue
		}
		errs = append(errs, meta.IP(path.Index(i), ip, stored...)...)
	}
	return errs
}

func checkExternalIPs(path *field.Path, s, old *corev1.Service) field.ErrorList {
	var errs field.ErrorList
	var stored []string
	if old != nil {
		stored = old.Spec.ExternalIPs
	}
	for i, ip := range s.Spec.ExternalIPs {
		if wrong := meta.IP(path.Index(i), ip, stored...); len(wrong) > 0 {
			errs = append(errs, wrong...)
			continue
		}
		errs = append(errs, meta.EndpointIP(path.Index(i), ip)...)
	}
	return errs
}
