package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// objects has an object of each kind.
//
//go:embed objects.yaml
var objects []byte

// template holds the paths of workloads' pod specs, which are skipped because Pods already cover them.
var template = map[string]bool{"spec.template.spec": true, "template.spec": true, "spec.jobTemplate.spec.template.spec": true}

// compare sends the changes of all selected objects.
func compare(ctx context.Context, servers pair, selected *regexp.Regexp, r *report) error {
	decoder := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(objects), 4096)
	for {
		var object map[string]any
		if err := decoder.Decode(&object); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("objects.yaml: %w", err)
		}
		kind := object["apiVersion"].(string) + "/" + object["kind"].(string)
		if !selected.MatchString(kind) {
			continue
		}
		requests, different := r.requests, r.different
		if err := compareKind(ctx, servers, object, r); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
		if err := r.finish(kind); err != nil {
			return err
		}
		fmt.Printf("%s: %d of %d responses differ\n", kind, r.different-different, r.requests-requests)
	}
}

// compareKind creates changed objects, and then the object itself in order to update it with the same changes.
func compareKind(ctx context.Context, servers pair, object map[string]any, r *report) error {
	k, err := find(ctx, servers.official, object["apiVersion"].(string), object["kind"].(string))
	if err != nil {
		return err
	}
	for c := range changes(object, k.schemas, k.schema, template) {
		if err := both(ctx, servers, http.MethodPost, k.path+"?dryRun=All", c, r); err != nil {
			return err
		}
	}
	metadata, _ := object["metadata"].(map[string]any)
	if metadata["name"] == nil { // a review, which isn't stored
		return nil
	}
	path := k.path + "/" + metadata["name"].(string)
	for _, s := range []*server{servers.official, servers.own} {
		if a, err := s.send(ctx, http.MethodPost, k.path, object); err != nil || a.Code != http.StatusCreated {
			return fmt.Errorf("create the object at %s: %d, %v, %w", s.url, a.Code, message(a), err)
		}
		defer s.send(ctx, http.MethodDelete, path+"?gracePeriodSeconds=0&propagationPolicy=Background", nil) //nolint:errcheck // the servers end anyway
	}
	for c := range changes(object, k.schemas, k.schema, template) {
		if err := both(ctx, servers, http.MethodPut, path+"?dryRun=All", c, r); err != nil {
			return err
		}
	}
	return nil
}

// both sends a request to both servers concurrently and adds the differences between the responses to the report.
func both(ctx context.Context, servers pair, method, path string, c change, r *report) error {
	var official, own resp
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) { official, err = servers.official.send(ctx, method, path, c.Object); return err })
	g.Go(func() (err error) { own, err = servers.own.send(ctx, method, path, c.Object); return err })
	if err := g.Wait(); err != nil {
		return fmt.Errorf("%s %s, %s: %w", method, path, c, err)
	}
	r.add(method, c, differences(official, own))
	return nil
}

// served describes how a kind is served.
type served struct {
	path    string // of the objects in the namespace default, or in the cluster
	schemas schemas
	schema  string // name of the kind's schema
}

func find(ctx context.Context, s *server, groupVersion, kind string) (served, error) {
	root := "/apis/" + groupVersion
	if !strings.Contains(groupVersion, "/") {
		root = "/api/" + groupVersion
	}
	var resources struct {
		Resources []struct {
			Name, Kind string
			Namespaced bool
		}
	}
	var document struct {
		Components struct{ Schemas schemas }
	}
	if err := errors.Join(s.get(ctx, root, &resources), s.get(ctx, "/openapi/v3"+root, &document)); err != nil {
		return served{}, err
	}
	k := served{schemas: document.Components.Schemas}
	for _, r := range resources.Resources {
		if r.Kind != kind || strings.Contains(r.Name, "/") {
			continue
		}
		if k.path = root + "/" + r.Name; r.Namespaced {
			k.path = root + "/namespaces/default/" + r.Name
		}
	}
	version := groupVersion[strings.LastIndex(groupVersion, "/")+1:]
	for name, schema := range k.schemas {
		if strings.HasSuffix(name, "."+version+"."+kind) && schema["x-kubernetes-group-version-kind"] != nil {
			k.schema = name
		}
	}
	if k.path == "" || k.schema == "" {
		return k, fmt.Errorf("kube-apiserver does not serve %s in %s", kind, groupVersion)
	}
	return k, nil
}

// get decodes what the server returns for a path.
func (s *server) get(ctx context.Context, path string, into any) error {
	a, err := s.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	data, err := json.Marshal(a.Body)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}
