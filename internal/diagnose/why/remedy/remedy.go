// Package remedy holds all the advice of `proa why`, each piece together with its proof.
//
// A [Remedy] has no exported fields, so only this package's functions can make one. Each takes the objects or the
// measurements that prove its remedy, checks them, and returns the zero Remedy if they prove nothing. None takes text, and
// the package never sees a log: it can only ask a [Failure] which of the proven facts it refers to.
//
// To add a remedy, write its function, add it to the table below, and give it a setup that it repairs and a look-alike
// in test/whycorpus/testdata/remedies.yaml. Tests fail until it has all of these.
package remedy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/proa-project/proa/internal/sys/lazyregexp"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/sys/redact"
)

// Kind names a remedy, as its function does.
type Kind string

// proofs is the table of all remedies, with what proves each.
var proofs = map[Kind]string{
	"CreateObject": "an object refers to another that the API does not have",
	"AddKey":       "a ConfigMap or Secret lacks a key that a pod needs",

	"WritableRoot":     "the container has `readOnlyRootFilesystem`, and its error names a file outside its volumes",
	"WritableVolume":   "its error names a file in a read-only volume",
	"ReadableVolume":   "its error names a file whose mode keeps out the container's user",
	"ExecutableVolume": "the command is in a volume whose files are not executable",
	"MountToken":       "the pod has no token, and its error names the token's directory",
	"CorrectSubPath":   "a `subPath` is no key of its volume, and the error names the mount",
	"ServiceLink":      "its error has the value that a Service has put into a variable",
	"ExpandVariable":   "its error has a reference from its spec, which Kubernetes has not expanded",
	"SplitCommand":     "the runtime cannot find a command that has spaces",
	"FlagsAsArgs":      "the runtime cannot find a command that is a flag",
	"RunAsUser":        "the node rejects the container's user under `runAsNonRoot`",
	"RaiseMemory":      "the kernel has killed a container that has a memory limit, and no tighter one on its pod",
	"RaiseCPU":         "a probe has timed out while the container was throttled",
	"RaiseStorage":     "the node has evicted the pod at a storage limit",
	"Unconfine":        "the seccomp profile has denied a system call",
	"AddCapability":    "the same, for a call that needs a capability, in a container that runs as root",
	"FixPull":          "the node has classified the registry's response",
	"PullIfNotPresent": "the node has an image that it cannot pull",

	"ProbePort":     "the pod listens on other ports than its probe's",
	"ProbePortName": "a probe names a port that the container does not declare",
	"ProbeHost":     "a probe's host is the node's loopback address",
	"ProbeScheme":   "an HTTPS probe has got a response in plain HTTP",
	"ListenOnAll":   "the pod listens only on a loopback address",

	"CorrectSelector": "a Service's selector matches no pod",
	"NarrowSelector":  "of a Service's pods, one listens on the target port and another workload's does not",
	"TargetPort":      "a Service's pod listens on other ports than the target port",
	"ServiceProtocol": "a Service's pod listens on the target port with another protocol",
	"NamePort":        "no pod declares a Service's named target port",
	"UseServicePort":  "a client or a route uses a port that the Service does not have",
	"PublishNotReady": "a pod that is not ready needs a Service that selects it",
	"ScaleUp":         "a workload that something needs has no replicas",
	"CreateService":   "a lookup has failed, and no Service has that name",
	"UseName":         "a lookup has failed, and one Service has that name in another form or namespace",
	"UseClusterDNS":   "the pod does not use the cluster DNS, and its error names a Service",
	"AllowConnection": "NetworkPolicies deny a connection that the pod has tried",
	"GrantRole":       "the API server has denied the pod's requests",

	"InstallController": "the cluster has no IngressClass",
	"PathPrefix":        "a route's path is exact or literal, and does not match",
	"StripPrefix":       "the controller ignores a rewrite annotation",
	"RemoveAnnotation":  "an annotation makes Traefik drop the route",
	"BackendScheme":     "Traefik uses HTTPS for a port whose probe passes over HTTP",
	"GrantReference":    "a route's controller reports a reference as not permitted",

	"LowerRequest":     "the scheduler finds no node with enough of a resource",
	"MatchNode":        "no node has the labels that the pod requires",
	"Tolerate":         "each eligible node has a taint that the pod does not tolerate",
	"Uncordon":         "the node is cordoned",
	"ReplaceFirst":     "a rollout's old pods keep its new one from starting",
	"RaiseQuota":       "a quota has rejected a pod",
	"DeclareResources": "a quota has rejected a pod that does not declare a resource",
	"SetRequests":      "an autoscaler's pods lack the request that it divides by",
	"RelaxBudget":      "a budget allows no eviction even if all its pods are ready",
	"Resume":           "a paused Deployment has pods of an earlier template",
	"ReplacePod":       "a StatefulSet waits for an unready pod of an earlier template",

	"AvoidDifference": "proa has recorded something that works only on proa",
	"MoveVolume":      "a pod's volume is on a node where the pod cannot run, or another node has a copy of it",
	"RestoreClaim":    "proa holds a claim whose data is missing",
	"RepairCluster":   "a node or server of proa reports a fault of its own",
}

// Kinds returns all remedies, sorted.
func Kinds() []Kind { return slices.Sorted(maps.Keys(proofs)) }

// Proof describes what a remedy rests on.
func (k Kind) Proof() string { return proofs[k] }

// Remedy is advice that has been proven. The zero value is no advice.
type Remedy struct {
	kind           Kind
	text, manifest string
}

// give returns a remedy of the table. A name that the API does not validate must go through [printable.Word].
func give(kind Kind, format string, args ...any) Remedy {
	if proofs[kind] == "" {
		return Remedy{}
	}
	return Remedy{kind: kind, text: redact.Text(fmt.Sprintf(format, args...))}
}

// IsZero reports whether there is no advice.
func (r Remedy) IsZero() bool { return r.kind == "" }

// Kind returns "" for the zero value.
func (r Remedy) Kind() Kind { return r.kind }

// String returns the advice, which may have several lines.
func (r Remedy) String() string { return r.text }

// Manifest returns the YAML that applies the remedy, or "".
func (r Remedy) Manifest() string { return r.manifest }

// then adds a line, unless there is no advice or no step.
func (r Remedy) then(step string) Remedy {
	if !r.IsZero() && step != "" && !strings.Contains(r.text, step) {
		r.text += "\n" + step
	}
	return r
}

// InFailedJob adds that a Job does not pick up the change.
func (r Remedy) InFailedJob(j *batchv1.Job) Remedy {
	if metav1.GetControllerOfNoCopy(j) != nil || j.Annotations["helm.sh/hook"] != "" {
		return r
	}
	return r.then("then recreate the Job, which does not retry")
}

// ManagedBy adds where a change to an object belongs, if an operator or a chart manages it.
func (r Remedy) ManagedBy(o Object) Remedy {
	owner := metav1.GetControllerOfNoCopy(o)
	if owner != nil && strings.Contains(strings.Split(owner.APIVersion, "/")[0], ".") {
		manager := printable.Word(strings.ToLower(owner.Kind)) + "/" + printable.Word(owner.Name)
		return r.then(fmt.Sprintf("%s manages %s: make changes there, because its controller reverts direct edits", manager, nameOf(o)))
	}
	if release := o.GetAnnotations()["meta.helm.sh/release-name"]; release != "" {
		return r.then(fmt.Sprintf("the Helm release %s manages %s: make changes in the values or the chart", printable.Word(release), nameOf(o)))
	}
	return r
}

// Failure is a container's last error. It selects among proven facts, and proves none.
type Failure interface {
	// Names reports whether the error has a name or value, and not as a part of a longer one.
	Names(word string) bool
	// ReadOnlyFile and DeniedFile return the absolute path that the error reports with EROFS and with EACCES, or "".
	ReadOnlyFile() string
	DeniedFile() string
}

// Object is an API object whose kind is set.
type Object interface {
	metav1.Object
	runtime.Object
}

// nameOf returns kind/name.
func nameOf(o Object) string {
	return strings.ToLower(o.GetObjectKind().GroupVersionKind().Kind) + "/" + printable.Word(o.GetName())
}

// kubectl returns a command line that applies a verb to an object of a built-in kind.
func kubectl(verb string, o Object) string {
	if o.GetNamespace() != "" {
		verb += " -n " + o.GetNamespace()
	}
	if !shellSafe.MatchString(o.GetName()) {
		return "kubectl " + verb + " " + strings.ToLower(o.GetObjectKind().GroupVersionKind().Kind) + "/NAME"
	}
	return "kubectl " + verb + " " + nameOf(o)
}

// shellSafe matches names that need no quoting.
var shellSafe = lazyregexp.MustCompile(`^[\w.:-]+$`)
