package selective

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/kube/stored"
)

// dottedName matches host names. It consumes an escape in JSON separately, which would otherwise begin the next name.
var dottedName = regexp.MustCompile(`\\u[0-9a-f]{4}|\\.|([a-zA-Z0-9-]+(?:\.[a-zA-Z0-9-]+)+)`)

// referrersTo returns the objects whose configuration names a Service in the original namespace, as db.shop does. Once a copy
// may connect, those lead it to the original's data, with valid passwords. They are not rewritten, because they are users' text.
func referrersTo(original string, items []*item) (titles []string) {
	services := sets.New[string]()
	for _, it := range items {
		if _, isService := it.Object.(*v1.Service); isService {
			services.Insert(it.GetName())
		}
	}
	isOfOriginal := func(match []string) bool {
		labels := strings.Split(strings.ToLower(match[1]), ".")
		for i := 1; i < len(labels); i++ {
			if labels[i] == original && services.Has(labels[i-1]) && (i == len(labels)-1 || labels[i+1] == "svc") {
				return true
			}
		}
		return false
	}

	for _, it := range items {
		if !it.isOmitted && slices.ContainsFunc(dottedName.FindAllStringSubmatch(configurationOf(it.Object), -1), isOfOriginal) {
			titles = append(titles, stored.Title(it.Object))
		}
	}
	return titles
}

// configurationOf returns what a user can change in an object to lead its pods elsewhere, as JSON.
func configurationOf(object stored.Object) string {
	var values []any
	switch o := object.(type) {
	case *v1.Secret:
		for _, value := range o.Data {
			values = append(values, string(value))
		}
	case *v1.ConfigMap:
		for _, value := range o.Data {
			values = append(values, value)
		}
	case *v1.Service:
		values = append(values, o.Spec.ExternalName)
	case *unstructured.Unstructured:
		values = append(values, o.Object["spec"])
	default:
		if metav1.GetControllerOf(o) == nil { // otherwise its controller has the same
			values = append(values, stored.PodSpec(o))
		}
	}
	text, _ := json.Marshal(values) // they have come from the API
	return string(text)
}
