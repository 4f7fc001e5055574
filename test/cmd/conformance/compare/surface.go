package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/version"
)

// compareSurface compares what both servers publish: their version, discovery, and the paths of OpenAPI and its
// fields, with their enums, whether they are required, and how server-side apply merges them.
func compareSurface(ctx context.Context, servers pair, known knownDifferences) error {
	official, own := surface{sets.New[string](), servers.official}, surface{sets.New[string](), servers.own}
	if err := errors.Join(official.readDiscovery(ctx), own.readDiscovery(ctx), official.readOpenAPI(ctx), own.readOpenAPI(ctx)); err != nil {
		return err
	}
	var problems []string
	for _, item := range sets.List(own.Difference(official.Set)) {
		problems = append(problems, "only proa has "+item)
	}
	for _, item := range sets.List(official.Difference(own.Set)) {
		problems = append(problems, "proa lacks "+item)
	}
	problems = slices.DeleteFunc(problems, known.has)
	fmt.Printf("discovery: %d items, %d problems\n", official.Len(), len(problems))
	if len(problems) > 0 {
		return fmt.Errorf("discovery differs:\n%s", strings.Join(problems, "\n"))
	}
	return nil
}

// surface is a set of lines, each of which describes something that a server publishes.
type surface struct {
	sets.Set[string]
	server *server
}

func (s surface) readDiscovery(ctx context.Context) error {
	var v version.Info
	var groups metav1.APIGroupList
	if err := errors.Join(s.server.get(ctx, "/version", &v), s.server.get(ctx, "/apis", &groups)); err != nil {
		return err
	}
	s.Insert(fmt.Sprint("version ", []string{v.Minor, v.EmulationMinor, v.MinCompatibilityMinor}))
	roots := []string{"/api/v1"}
	for _, g := range groups.Groups {
		s.Insert("preferred version " + g.PreferredVersion.GroupVersion)
		for _, v := range g.Versions {
			roots = append(roots, "/apis/"+v.GroupVersion)
		}
	}
	for _, root := range roots {
		var list metav1.APIResourceList
		if err := s.server.get(ctx, root, &list); err != nil {
			return err
		}
		for _, r := range list.APIResources {
			slices.Sort(r.Verbs)
			r.StorageVersionHash = "" // opaque
			s.Insert("resource " + root + " " + text(r))
		}
	}
	return nil
}

func (s surface) readOpenAPI(ctx context.Context) error {
	var index struct{ Paths map[string]struct{} }
	err := errors.Join(s.server.get(ctx, "/openapi/v3", &index), s.readDocument(ctx, "v2", ""))
	for name := range index.Paths {
		if strings.HasPrefix(name, "api") {
			err = errors.Join(err, s.readDocument(ctx, "v3", "/"+name))
		}
	}
	return err
}

// property is what is compared of a field's schema.
type property struct {
	Enum     []string
	ListType string   `json:"x-kubernetes-list-type"`
	Keys     []string `json:"x-kubernetes-list-map-keys"`
}

func (s surface) readDocument(ctx context.Context, format, name string) error {
	type types map[string]struct {
		Properties map[string]property
		Required   []string
		MapType    string `json:"x-kubernetes-map-type"`
	}
	var document struct {
		Paths       map[string]struct{}
		Definitions types
		Components  struct{ Schemas types }
	}
	err := s.server.get(ctx, "/openapi/"+format+name, &document)
	for path := range document.Paths {
		if strings.HasPrefix(path, "/api") {
			s.Insert(format + " path " + path)
		}
	}
	for _, all := range []types{document.Definitions, document.Components.Schemas} {
		for name, t := range all {
			if t.MapType == "atomic" {
				s.Insert(format + " atomic type " + name)
			}
			for field, p := range t.Properties {
				line := format + " field " + name + "." + field
				if slices.Contains(t.Required, field) {
					line += " required"
				}
				s.Insert(strings.Join(append([]string{line}, p.Enum...), " "))
				if p.ListType == "map" || p.ListType == "set" {
					s.Insert(fmt.Sprint(format, " field ", name, ".", field, " merged by ", p.Keys))
				}
			}
		}
	}
	return err
}

var gateMetric = regexp.MustCompile(`kubernetes_feature_enabled\{name="(\w+)".*} ([01])`)

// compareGates checks that proa accepts all of the official server's gates in the states that they have there.
func compareGates(ctx context.Context, official *server, proa string, flags []string) error {
	metrics, err := official.send(ctx, http.MethodGet, "/metrics", nil)
	gates := gateMetric.FindAllStringSubmatch(text(metrics.Body), -1)
	if len(gates) == 0 {
		return errors.Join(err, errors.New("the official server reports no feature gates"))
	}
	cache, err := os.MkdirTemp("", "compare")
	if err != nil {
		return err
	}
	defer os.RemoveAll(cache)
	cmd := exec.CommandContext(ctx, proa, append([]string{"envtest"}, flags...)...) // it validates them, and starts nothing
	cmd.Env = append(os.Environ(), "XDG_CACHE_HOME="+cache)
	for _, g := range gates {
		if g[1] != "AllBeta" { // a switch for other gates, whose metric is always 0
			cmd.Args = append(cmd.Args, "--feature-gates="+g[1]+"="+g[2])
		}
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("feature gates differ: %w: %s", err, out)
	}
	return nil
}
