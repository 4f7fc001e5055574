package mover_test

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/userdata/datatest"
)

// storage gives a process the API's objects as a server stores them. A request is one step, so no namespace needs a hold.
type storage struct {
	*api
	from *datatest.Process
}

var _ restoring.Storage = storage{}

// asStored returns the value that etcd has for an object.
func asStored(o object) ([]byte, error) {
	typed, err := scheme.Scheme.New(o.GroupVersionKind())
	if err != nil {
		return nil, err
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, typed); err != nil {
		return nil, err
	}
	typed.(stored.Object).SetResourceVersion("")
	return stored.Encode(typed)
}

func resourceOf(kind schema.GroupVersionKind) string { return strings.ToLower(kind.Kind) + "s" }

// revisionOf returns 0 for nil.
func revisionOf(o object) (revision int64) {
	if o != nil {
		revision, _ = strconv.ParseInt(o.GetResourceVersion(), 10, 64) // store has set it
	}
	return revision
}

func (s storage) ReadObjects(ctx context.Context, query restoring.Query) (restoring.Found, error) {
	return datatest.Request(ctx, s.from, "GET stored objects", func() (found restoring.Found, _ error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, o := range s.objects {
			if o.GetNamespace() != query.Namespace {
				continue
			}
			data, err := asStored(o)
			if err != nil {
				return found, err
			}
			found.Objects = append(found.Objects, restoring.Value{Data: data, Revision: revisionOf(o)})
		}
		return found, nil
	})
}

func (s storage) WriteObjects(ctx context.Context, r restoring.Request) (restoring.Result, error) {
	waves := r.Waves
	if r.Create != nil {
		waves = append([]restoring.Wave{{Values: []restoring.Value{{Data: r.Create}}}}, waves...)
	}
	return datatest.Request(ctx, s.from, "write stored objects", func() (result restoring.Result, err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, wave := range waves {
			for _, value := range wave.Values {
				if result.Conflict, err = s.write(value); err != nil || result.Conflict != "" {
					return result, err
				}
			}
			for _, patch := range wave.Patches {
				if err := s.patch(r.Namespace, patch); err != nil {
					return result, err
				}
			}
		}
		return result, nil
	})
}

func (s storage) write(value restoring.Value) (conflict string, _ error) {
	o, err := stored.Decode(value.Data)
	if err != nil {
		return "", err
	}
	resource := resourceOf(stored.KindOf(o))
	if revisionOf(s.objects[resource+"/"+o.GetNamespace()+"/"+o.GetName()]) != value.Revision {
		return stored.Title(o), nil
	}
	if pod, isPod := o.(*v1.Pod); isPod { // in this cluster, a pod with a node has started
		pod.Spec.NodeName = ""
	}
	s.put(resource, o, false)
	return "", nil
}

func (s storage) patch(namespace string, patch restoring.Patch) error {
	resource := resourceOf(patch.Kind)
	if resource == "persistentvolumes" {
		namespace = ""
	}
	live := s.objects[resource+"/"+namespace+"/"+patch.Name]
	if live == nil || live.GetUID() != patch.UID {
		return nil
	}

	var fields map[string]any
	if err := json.Unmarshal(patch.Merge, &fields); err != nil {
		return err
	}
	changed := live.DeepCopy()
	if resource == "pods" { // as in write
		unstructured.RemoveNestedField(fields, "spec", "nodeName")
	}
	merge(changed.Object, fields)
	s.store(resource, changed, false)
	return nil
}
