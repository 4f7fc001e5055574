package meta

import (
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	netutils "k8s.io/utils/net"
)

var errUnknownPortType = errors.New("unknown type of IntOrString")

// IP validates an IP address in a field that predates strict IP validation. New values are validated strictly, but
// values from the stored object are always accepted.
func IP(path *field.Path, value string, stored ...string) field.ErrorList {
	return validation.IsValidIPForLegacyField(path, value, true, stored)
}

// CIDR is like IP, but validates a CIDR.
func CIDR(path *field.Path, value string, stored ...string) field.ErrorList {
	return validation.IsValidCIDRForLegacyField(path, value, true, stored)
}

// EndpointIP rejects addresses that other hosts can't send traffic to.
func EndpointIP(path *field.Path, value string) field.ErrorList {
	ip := netutils.ParseIPSloppy(value)
	if ip == nil {
		return field.ErrorList{field.Invalid(path, value, "must be a valid IP address")}
	}
	var errs field.ErrorList
	reject := func(is bool, message string) {
		if is {
			errs = append(errs, field.Invalid(path, value, message))
		}
	}
	reject(ip.IsUnspecified(), fmt.Sprintf("may not be unspecified (%v)", value))
	reject(ip.IsLoopback(), "may not be in the loopback range (127.0.0.0/8, ::1/128)")
	reject(ip.IsLinkLocalUnicast(), "may not be in the link-local range (169.254.0.0/16, fe80::/10)")
	reject(ip.IsLinkLocalMulticast(), "may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)")
	return errs
}
