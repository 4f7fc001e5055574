package emulation

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/proa-project/proa/internal/config/kubeversion"
)

// Fingerprint differs between emulators whose documents differ.
func (e *Emulator) Fingerprint() string { return fmt.Sprint(e.GitVersion(), e.unknown.names, e.beta) }

// EditIndex edits the list of OpenAPI v3 documents, which maps a name such as apis/apps/v1 to the document that it is made from.
func (e *Emulator) EditIndex(sources map[string]string) {
	maps.DeleteFunc(sources, func(name, _ string) bool { return e.hidesPath("/" + name) })
	for _, r := range e.beta {
		sources["apis/"+r.GroupVersion().String()] = "apis/" + r.Group + "/v1"
	}
}

// EditDocument edits a decoded OpenAPI document: the v3 document of that name, or the v2 document if name is empty.
func (e *Emulator) EditDocument(name string, document map[string]any) {
	paths, schemas := child(document, "paths"), child(document, "definitions")
	if name != "" {
		schemas = child(child(document, "components"), "schemas")
	}
	child(document, "info")["version"] = e.api.Minor().Release()
	e.editSchemas(schemas)
	for _, r := range e.beta {
		addBeta(paths, schemas, r)
	}
	maps.DeleteFunc(paths, func(path string, _ any) bool {
		return e.hidesPath(path) || name != "" && !strings.HasPrefix(path, "/"+name+"/")
	})
	used := map[string]bool{}
	markUsed([]any{paths, document["parameters"]}, schemas, used)
	maps.DeleteFunc(schemas, func(name string, _ any) bool { return !used[name] })
}

func child(object map[string]any, key string) map[string]any {
	value, _ := object[key].(map[string]any)
	return value
}

var apiPath = regexp.MustCompile(`^/apis/([^/]+)/?([^/]*)/?(?:watch/)?(?:namespaces/\{namespace}/)?(.*)`)

// parsePath returns what a path below /apis refers to. A subresource has the form "csinodes/status".
func parsePath(path string) schema.GroupVersionResource {
	parts := apiPath.FindStringSubmatch(strings.Replace(path, "/{name}", "", 1))
	if parts == nil {
		return schema.GroupVersionResource{}
	}
	return schema.GroupVersionResource{Group: parts[1], Version: parts[2], Resource: parts[3]}
}

func (e *Emulator) hidesPath(path string) bool {
	r := parsePath(path)
	if r.Version == "" && e.BetaVersions(r.Group) == nil { // a group is hidden along with its only version
		r.Version = "v1"
	}
	return e.api.Lacks(kubeversion.GroupVersion, r.GroupVersion().String()) || e.Hides(r.GroupVersion(), r.Resource)
}

// addBeta copies the paths of a resource, and the schemas of its group, from v1 to the beta version.
func addBeta(paths, schemas map[string]any, beta schema.GroupVersionResource) {
	prefix := "io.k8s.api." + strings.TrimSuffix(beta.Group, ".k8s.io") + "."
	rename := strings.NewReplacer(beta.Group+"/v1/", beta.GroupVersion().String()+"/", prefix+"v1.", prefix+beta.Version+".",
		`"version":"v1"`, `"version":"`+beta.Version+`"`, "V1", "V"+beta.Version[1:])
	duplicate := func(in map[string]any, selected func(key string) bool) {
		for _, key := range slices.Collect(maps.Keys(in)) {
			if selected(key) {
				var copied any
				text, _ := json.Marshal(in[key]) // it was decoded from JSON, and renaming keeps it valid
				_ = json.Unmarshal([]byte(rename.Replace(string(text))), &copied)
				in[rename.Replace(key)] = copied
			}
		}
	}
	duplicate(schemas, func(name string) bool { return strings.HasPrefix(name, prefix+"v1.") })
	duplicate(paths, func(path string) bool {
		r := parsePath(path)
		parent, _, _ := strings.Cut(r.Resource, "/")
		return r.Group == beta.Group && r.Version == "v1" && (parent == "" || parent == beta.Resource)
	})
}

// markUsed marks the schemas that value refers to, directly or not.
func markUsed(value any, schemas map[string]any, used map[string]bool) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			markUsed(item, schemas, used)
		}
	case map[string]any:
		ref, _ := v["$ref"].(string)
		if name := ref[strings.LastIndex(ref, "/")+1:]; !used[name] {
			used[name] = true
			markUsed(schemas[name], schemas, used)
		}
		for _, item := range v {
			markUsed(item, schemas, used)
		}
	}
}
