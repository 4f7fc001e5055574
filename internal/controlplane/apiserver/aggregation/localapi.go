package aggregation

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	registrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
)

// managedLabel marks the APIServices that the server maintains for its own APIs. The value specifies whether the object
// is only created at startup or continuously reconciled. APIServices without the label belong to users.
const (
	managedLabel = "kube-aggregator.kubernetes.io/automanaged"
	onStart      = "onstart"
	always       = "true"
)

// LocalAPI is a group version that this server serves itself.
type LocalAPI struct {
	schema.GroupVersion
	GroupPriority, VersionPriority int32
	Custom                         bool // defined by a CRD, and removed when the CRD is deleted
	Replaceable                    bool // an extension API server may take over this group version
}

// Discovery priorities of custom resources, which rank below all other APIs.
const (
	CustomGroupPriority   = 1000
	CustomVersionPriority = 100
)

// DiffAPIServices returns the APIServices to create and the names to delete, so that each local API has exactly one
// APIService.
func DiffAPIServices(served []LocalAPI, have []*registrationv1.APIService) (create []*registrationv1.APIService, remove []string) {
	known := map[string]*registrationv1.APIService{}
	for _, s := range have {
		known[s.Name] = s
	}
	for _, l := range served {
		name := l.Version + "." + l.Group
		if known[name] == nil {
			create = append(create, l.apiService(name))
		}
		delete(known, name)
	}
	for name, s := range known {
		if s.Labels[managedLabel] != "" && s.Spec.Service == nil {
			remove = append(remove, name)
		}
	}
	slices.SortFunc(create, func(a, b *registrationv1.APIService) int { return cmp.Compare(a.Name, b.Name) })
	slices.Sort(remove)
	return create, remove
}

func (l LocalAPI) apiService(name string) *registrationv1.APIService {
	s := &registrationv1.APIService{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       registrationv1.APIServiceSpec{Group: l.Group, Version: l.Version, GroupPriorityMinimum: l.GroupPriority, VersionPriority: l.VersionPriority},
	}
	switch {
	case l.Replaceable:
	case l.Custom:
		s.Labels = map[string]string{managedLabel: always}
	default:
		s.Labels = map[string]string{managedLabel: onStart}
	}
	return s
}
