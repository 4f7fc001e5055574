package nodeconfig

import (
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation/field"
	kubelet "k8s.io/kubelet/config/v1beta1"

	"github.com/proa-project/proa/internal/kube/saturate"
)

// ReservedCgroup is a cgroup of the host that enforceNodeAllocatable limits to its reserved resources.
type ReservedCgroup struct {
	Field  string // the configuration field that sets Path
	Path   string
	Limits v1.ResourceList
}

func (s *Settings) reserve(c *kubelet.KubeletConfiguration) (errs field.ErrorList) {
	enforced := func(what string) bool { return slices.Contains(c.EnforceNodeAllocatable, what) }
	s.EnforceAllocatable = c.EnforceNodeAllocatable == nil || enforced("pods")
	total := v1.ResourceList{}
	for _, r := range []struct {
		field, enforcement, cgroup string
		amounts                    map[string]string
	}{
		{"systemReserved", "system-reserved", c.SystemReservedCgroup, c.SystemReserved},
		{"kubeReserved", "kube-reserved", c.KubeReservedCgroup, c.KubeReserved},
	} {
		amounts, invalid := parseReserved(field.NewPath(r.field), r.amounts)
		errs = append(errs, invalid...)
		limits := v1.ResourceList{}
		for name, amount := range amounts {
			sum := total[name]
			sum.Add(amount)
			total[name] = sum
			if enforced(r.enforcement) || name == v1.ResourceCPU && enforced(r.enforcement+"-compressible") {
				limits[name] = amount
			}
		}
		if len(limits) > 0 {
			s.ReservedCgroups = append(s.ReservedCgroups, ReservedCgroup{r.field + "Cgroup", r.cgroup, limits})
		}
	}
	s.Register.Reserve.Resources = total
	return errs
}

func parseReserved(at *field.Path, wanted map[string]string) (amounts v1.ResourceList, errs field.ErrorList) {
	amounts = v1.ResourceList{}
	allowed := []string{string(v1.ResourceCPU), string(v1.ResourceMemory), string(v1.ResourceEphemeralStorage), "pid"}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		pageSize := hugePageSize(name)
		if pageSize == 0 && !slices.Contains(allowed, name) {
			errs = append(errs, field.NotSupported(at.Key(name), name, append(allowed, "hugepages-2Mi", "hugepages-1Gi")))
			continue
		}
		q, err := resource.ParseQuantity(wanted[name])
		if err != nil || q.Sign() < 0 {
			errs = append(errs, field.Invalid(at.Key(name), wanted[name], "must be a quantity, not negative"))
			continue
		}
		if pageSize > 0 && saturate.Value(q)%pageSize != 0 {
			errs = append(errs, field.Invalid(at.Key(name), wanted[name], "must be a multiple of the page size"))
			continue
		}
		amounts[v1.ResourceName(name)] = q
	}
	return amounts, errs
}

// hugePageSize returns the page size in a resource name such as hugepages-2Mi, in bytes. It returns 0 for other names,
// including hugepages-2048Ki: no node has a resource of that spelling, so nothing would be reserved.
func hugePageSize(name string) int64 {
	text, found := strings.CutPrefix(name, v1.ResourceHugePagesPrefix)
	size, err := resource.ParseQuantity(text)
	if !found || err != nil {
		return 0
	}
	bytes := saturate.Value(size)
	if bytes < 1024 || bytes%1024 != 0 || resource.NewQuantity(bytes, resource.BinarySI).String() != text {
		return 0
	}
	return bytes
}
