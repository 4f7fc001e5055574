package proatest

import (
	"testing"
	"testing/fstest"
)

func TestKustomizationsAreNotManifests(t *testing.T) {
	objects, err := readManifests(fstest.MapFS{
		"kustomization.yaml":     {Data: []byte("apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n")},
		"old/kustomization.yaml": {Data: []byte("resources: [manager.yaml]\n")},
		"manager.yaml":           {Data: []byte("apiVersion: apps/v1\nkind: Deployment\n")},
	})
	if err != nil || len(objects) != 1 || objects[0].GetKind() != "Deployment" {
		t.Errorf("got %v, %v, want only the Deployment", objects, err)
	}
}
