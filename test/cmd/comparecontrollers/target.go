package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
)

var (
	errUnknownKind = errors.New("unknown kind")
	errNoMatch     = errors.New("no object matches")
)

// kind resolves one of kubectl's names for a kind.
func (r *run) kind(name string) (metav1.APIResource, error) {
	matches := func(k metav1.APIResource) bool {
		return name == k.Name || name == k.Name+"."+k.Group || strings.EqualFold(name, k.Kind) || slices.Contains(k.ShortNames, name)
	}
	if !slices.ContainsFunc(r.kinds, matches) {
		if err := r.discover(); err != nil {
			return metav1.APIResource{}, err
		}
	}
	if i := slices.IndexFunc(r.kinds, matches); i >= 0 {
		return r.kinds[i], nil
	}
	return metav1.APIResource{}, fmt.Errorf("%w %q", errUnknownKind, name)
}

func (r *run) discover() error {
	lists, err := r.discovery.ServerPreferredResources()
	if len(lists) == 0 { // a scenario may break single groups on purpose
		return err
	}
	r.kinds = nil
	for _, list := range lists {
		version := schema.FromAPIVersionAndKind(list.GroupVersion, "")
		for _, k := range list.APIResources {
			k.Group, k.Version = version.Group, version.Version
			r.kinds = append(r.kinds, k)
		}
	}
	return nil
}

func (r *run) resource(k metav1.APIResource, namespace string) dynamic.ResourceInterface {
	if !k.Namespaced {
		namespace = ""
	}
	return r.client.Resource(schema.GroupVersionResource{Group: k.Group, Version: k.Version, Resource: k.Name}).Namespace(namespace)
}

// target is a parsed KIND/[NAMESPACE/]NAME[INDEX].
type target struct {
	dynamic.ResourceInterface
	kind        metav1.APIResource
	name, index string
}

var targetSyntax = regexp.MustCompile(`^([^/]+)/(?:([^/]+)/)?([^/]+?)(?:\[(-?\d+)\])?$`)

func (r *run) target(text string) (target, error) {
	parts := targetSyntax.FindStringSubmatch(text)
	if parts == nil {
		return target{}, fmt.Errorf("invalid target %q", text)
	}
	if parts[2] == "" {
		parts[2] = r.namespace
	}
	kind, err := r.kind(parts[1])
	return target{r.resource(kind, parts[2]), kind, parts[3], parts[4]}, err
}

// find returns the objects that a target matches, or errNoMatch.
func (r *run) find(ctx context.Context, text string) (t target, found []*object, err error) {
	if t, err = r.target(text); err != nil {
		return t, nil, err
	}
	patterns, options := strings.Split(t.name, ","), metav1.ListOptions{}
	if strings.Contains(t.name, "=") {
		patterns, options.LabelSelector = []string{"*"}, t.name
	}
	list, err := t.List(ctx, options)
	if err != nil {
		return t, nil, err
	}
	for _, o := range list.Items {
		if slices.ContainsFunc(patterns, func(p string) bool { ok, _ := path.Match(p, o.GetName()); return ok }) {
			found = append(found, &o)
		}
	}
	if found = pick(r.sorted(found), t.index); len(found) == 0 {
		return t, nil, errNoMatch
	}
	return t, found, nil
}

func pick(all []*object, index string) []*object {
	i, err := strconv.Atoi(index)
	if err != nil {
		return all
	}
	if i < 0 {
		i += len(all)
	}
	if i < 0 || i >= len(all) {
		return nil
	}
	return all[i : i+1]
}

// sorted orders objects by properties that both sides share, so that an index selects equivalent objects. Among the
// pods of one revision, those that are neither deleted nor finished come first.
func (r *run) sorted(objects []*object) []*object {
	keys := map[*object]string{}
	for _, o := range objects {
		name := templateHash.ReplaceAllStringFunc(o.GetName(), func(hash string) string { return fmt.Sprintf("-%06d", r.seen[hash]) })
		keys[o] = fmt.Sprintf("%s %s %t %t %s %s %t %06d", o.GetNamespace(), randomSuffix.ReplaceAllString(name, ""), o.GetDeletionTimestamp() != nil,
			finished(o), field(o, "spec", "nodeName"), field(o, "status", "phase"), len(o.GetOwnerReferences()) == 0, r.seen[string(o.GetUID())])
	}
	slices.SortFunc(objects, func(a, b *object) int { return strings.Compare(keys[a], keys[b]) })
	return objects
}

// each calls do for every match of a target, and lets the controllers react to each call.
func (r *run) each(ctx context.Context, text string, do func(target, *object) error) error {
	t, found, err := r.find(ctx, text)
	if err != nil {
		return err
	}
	for _, o := range found {
		if err := errors.Join(do(t, o), r.settle(ctx, briefPause)); err != nil {
			return err
		}
	}
	return nil
}

// field returns a string field, or "".
func field(o *object, path ...string) string {
	s, _, _ := unstructured.NestedString(o.Object, path...)
	return s
}
