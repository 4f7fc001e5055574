package mover_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kuberuntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/userdata/datatest"
)

// api is an API server in memory, with resource versions, watches and dry runs. Unlike client-go's fake, it is behind a real
// client, so requests have timeouts.
type api struct {
	mu      sync.Mutex
	objects map[string]object // by RESOURCE/NAMESPACE/NAME; an object is never changed
	events  []event           // the resource version is their number
	changed chan struct{}     // is closed and replaced after each

	// Each trial reads the same objects many times, so each is converted only once.
	texts map[object]json.RawMessage
	typed map[object]kuberuntime.Object
}

type object = *unstructured.Unstructured

type event struct {
	resource string
	line     []byte
}

var kinds = map[string]schema.GroupVersionKind{
	"namespaces": {Version: "v1", Kind: "Namespace"}, "nodes": {Version: "v1", Kind: "Node"}, "pods": {Version: "v1", Kind: "Pod"},
	"persistentvolumes": {Version: "v1", Kind: "PersistentVolume"}, "persistentvolumeclaims": {Version: "v1", Kind: "PersistentVolumeClaim"},
	"replicationcontrollers": {Version: "v1", Kind: "ReplicationController"}, "services": {Version: "v1", Kind: "Service"},
}

func newAPI() *api {
	return &api{
		objects: map[string]object{}, changed: make(chan struct{}),
		texts: map[object]json.RawMessage{}, typed: map[object]kuberuntime.Object{},
	}
}

func encode(value any) []byte {
	data, _ := json.Marshal(value) // all of them have an encoding
	return append(data, '\n')
}

// textOf needs the mutex.
func (a *api) textOf(o object) json.RawMessage {
	if a.texts[o] == nil {
		a.texts[o] = encode(o.Object)
	}
	return a.texts[o]
}

func (a *api) eventOf(kind string, o object) []byte {
	return fmt.Appendf(nil, `{"type": %q, "object": %s}`, kind, a.textOf(o))
}

// store needs the mutex.
func (a *api) store(resource string, o object, isDeleted bool) {
	key, kind := resource+"/"+o.GetNamespace()+"/"+o.GetName(), "MODIFIED"
	o.SetGroupVersionKind(kinds[resource])
	o.SetResourceVersion(fmt.Sprint(len(a.events) + 1))
	if a.objects[key] == nil {
		kind = "ADDED"
		o.SetUID(cmp.Or(o.GetUID(), uuid.NewUUID()))
	}
	if a.objects[key] = o; isDeleted {
		kind = "DELETED"
		delete(a.objects, key)
	}
	a.events = append(a.events, event{resource, a.eventOf(kind, o)})
	close(a.changed)
	a.changed = make(chan struct{})
}

// put stores a typed object, and needs the mutex.
func (a *api) put(resource string, typed any, isDeleted bool) {
	fields, _ := kuberuntime.DefaultUnstructuredConverter.ToUnstructured(typed) // it is an API type
	a.store(resource, &unstructured.Unstructured{Object: fields}, isDeleted)
}

// get returns a typed object or nil, and needs the mutex.
func get[T any](a *api, key string) *T {
	o := a.objects[key]
	if o == nil {
		return nil
	}
	return any(a.typedOf(o).DeepCopyObject()).(*T)
}

// typedOf needs the mutex. The result must not be changed.
func (a *api) typedOf(o object) kuberuntime.Object {
	if a.typed[o] == nil {
		a.typed[o], _ = scheme.Scheme.New(o.GroupVersionKind())                             // the kinds are built in
		_ = kuberuntime.DefaultUnstructuredConverter.FromUnstructured(o.Object, a.typed[o]) // it is valid
	}
	return a.typed[o]
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// config returns the credentials of a process, each of whose requests is a step. The process may be nil.
func (a *api) config(p *datatest.Process) *rest.Config {
	config := &rest.Config{Host: "http://api", QPS: -1, ContentConfig: rest.ContentConfig{ContentType: "application/json"}}
	config.AcceptContentTypes = kuberuntime.ContentTypeProtobuf + "," + kuberuntime.ContentTypeJSON
	config.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if p == nil {
			return a.respond(r), nil
		}
		step := r.Method + " " + strings.TrimPrefix(r.URL.Path, "/api/v1/")
		return datatest.Request(r.Context(), p, step, func() (*http.Response, error) { return a.respond(r), nil })
	})
	return config
}

func (a *api) client(p *datatest.Process) kubernetes.Interface {
	return kubernetes.NewForConfigOrDie(a.config(p))
}

var objectPath = regexp.MustCompile(`^/api/v1/(?:namespaces/([^/]+)/)?([a-z]+)(?:/([^/]+))?$`)

func (a *api) respond(r *http.Request) *http.Response {
	a.mu.Lock()
	defer a.mu.Unlock()
	response := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}}

	var result any
	switch path := objectPath.FindStringSubmatch(r.URL.Path); {
	case path == nil:
		result = discover(r.URL.Path)
	case r.URL.Query().Has("watch"):
		response.Body = a.watch(r, path[2])
		return response
	default:
		result = a.handle(r, path[2], path[1], path[3])
	}

	// Protobuf decodes several times faster than JSON, but the dynamic client does not accept it.
	typed := a.typedResult(result)
	if typed != nil && strings.Contains(r.Header.Get("Accept"), kuberuntime.ContentTypeProtobuf) {
		body, _ := kuberuntime.Encode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), typed) // all built-in kinds have an encoding
		response.Header.Set("Content-Type", kuberuntime.ContentTypeProtobuf)
		response.Body = io.NopCloser(bytes.NewReader(body))
		return response
	}

	var body []byte
	switch result := result.(type) {
	case object:
		body = a.textOf(result)
	case *apierrors.StatusError:
		result.ErrStatus.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
		response.StatusCode = int(result.ErrStatus.Code)
		body = encode(result.ErrStatus)
	default:
		body = encode(result)
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response
}

// typedResult returns nil unless the result is an object or a list.
func (a *api) typedResult(result any) kuberuntime.Object {
	switch result := result.(type) {
	case object:
		return a.typedOf(result)
	case metav1.ListInterface:
		return result.(kuberuntime.Object)
	}
	return nil
}

func discover(path string) any {
	if path != "/api/v1" {
		return metav1.APIVersions{Versions: []string{"v1"}} // as the list of groups, it is empty
	}
	list := metav1.APIResourceList{GroupVersion: "v1"}
	for name, kind := range kinds {
		isNamespaced := !slices.Contains([]string{"namespaces", "nodes", "persistentvolumes"}, name)
		list.APIResources = append(list.APIResources, metav1.APIResource{Name: name, Kind: kind.Kind, Namespaced: isNamespaced})
	}
	return list
}

func (a *api) handle(r *http.Request, resource, namespace, name string) any {
	sent, group := new(unstructured.Unstructured), schema.GroupResource{Resource: resource}
	if r.Body != nil {
		_ = json.NewDecoder(r.Body).Decode(&sent.Object) // the clients are valid
	}
	live := a.objects[resource+"/"+namespace+"/"+cmp.Or(name, sent.GetName())]

	switch {
	case r.Method == http.MethodGet && name == "":
		return a.list(resource, strings.TrimPrefix(r.URL.Query().Get("fieldSelector"), "metadata.name="))
	case r.Method == http.MethodPost && live != nil:
		return apierrors.NewAlreadyExists(group, sent.GetName())
	case r.Method == http.MethodPost:
		sent.SetNamespace(namespace)
	case live == nil:
		return apierrors.NewNotFound(group, name)
	case r.Method == http.MethodGet:
		return live
	case r.Method == http.MethodPut && sent.GetResourceVersion() != live.GetResourceVersion():
		return apierrors.NewConflict(group, name, errors.New("it has changed"))
	case r.Method == http.MethodPatch:
		sent.Object = merge(live.DeepCopy().Object, sent.Object)
	case r.Method == http.MethodDelete:
		sent = live.DeepCopy()
		sent.SetDeletionTimestamp(new(metav1.Now()))
	}
	if !r.URL.Query().Has("dryRun") {
		a.store(resource, sent, false)
	}
	return sent
}

func merge(fields, patch map[string]any) map[string]any {
	for key, value := range patch {
		old, _ := fields[key].(map[string]any)
		if inner, ok := value.(map[string]any); ok && old != nil {
			merge(old, inner)
		} else if fields[key] = value; value == nil {
			delete(fields, key)
		}
	}
	return fields
}

// all returns the objects of a resource, or only the one with a name.
func (a *api) all(resource, name string) (found []object) {
	for _, key := range slices.Sorted(maps.Keys(a.objects)) {
		if o := a.objects[key]; strings.HasPrefix(key, resource+"/") && (name == "" || o.GetName() == name) {
			found = append(found, o)
		}
	}
	return found
}

func (a *api) list(resource, name string) any {
	var items []kuberuntime.Object
	for _, o := range a.all(resource, name) {
		items = append(items, a.typedOf(o))
	}

	kind := kinds[resource]
	kind.Kind += "List"
	list, _ := scheme.Scheme.New(kind) // the kinds are built in
	_ = meta.SetList(list, items)      // they are of that kind
	list.GetObjectKind().SetGroupVersionKind(kind)
	list.(metav1.ListInterface).SetResourceVersion(fmt.Sprint(len(a.events)))
	return list
}

func (a *api) watch(r *http.Request, resource string) io.ReadCloser {
	var pending []byte
	next, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	if r.URL.Query().Has("sendInitialEvents") {
		next = len(a.events)
		for _, o := range a.all(resource, "") {
			pending = append(pending, a.eventOf("ADDED", o)...)
		}
		mark := new(unstructured.Unstructured)
		mark.SetGroupVersionKind(kinds[resource])
		mark.SetResourceVersion(fmt.Sprint(next))
		mark.SetAnnotations(map[string]string{metav1.InitialEventsAnnotationKey: "true"})
		pending = append(pending, a.eventOf("BOOKMARK", mark)...)
	}

	stream, w := io.Pipe()
	context.AfterFunc(r.Context(), func() { _ = w.Close() })
	go func() {
		for r.Context().Err() == nil {
			a.mu.Lock()
			changed := a.changed
			for ; next < len(a.events); next++ {
				if a.events[next].resource == resource {
					pending = append(pending, a.events[next].line...)
				}
			}
			a.mu.Unlock()

			if len(pending) > 0 {
				_, _ = w.Write(pending) // the client may be gone
			}
			pending = nil
			select {
			case <-changed:
			case <-r.Context().Done():
			}
		}
	}()
	return stream
}
