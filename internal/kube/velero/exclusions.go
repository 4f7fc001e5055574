// Package velero reads Velero's annotations and its label for backups, which many charts already carry.
package velero

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/kube/pods"
)

const (
	excludesAnnotation = "backup.velero.io/backup-volumes-excludes"
	excludeLabel       = "velero.io/exclude-from-backup"
)

// ExcludeCommand returns the command that excludes a PersistentVolume from backups.
func ExcludeCommand(volume string) string {
	return "kubectl label pv " + volume + " " + excludeLabel + "=true"
}

// ExcludesVolume reports whether a pod's own volume is excluded by the pod, its workload, or the workload's template.
func ExcludesVolume(volume string, objects ...metav1.Object) bool {
	return slices.ContainsFunc(objects, func(o metav1.Object) bool {
		return o.GetLabels()[excludeLabel] == "true" || slices.Contains(listedIn(o, excludesAnnotation), volume)
	})
}

// ExcludeAnnotation returns the annotation, as KEY=VALUE, with which an object excludes more of its pods' volumes.
func ExcludeAnnotation(o metav1.Object, volumes []string) string {
	// Users paste the result into a shell, so it repeats only what can be the name of a volume.
	all := slices.DeleteFunc(slices.Concat(listedIn(o, excludesAnnotation), volumes), func(name string) bool {
		return len(validation.IsDNS1123Label(name)) > 0
	})
	slices.Sort(all)
	return excludesAnnotation + "=" + strings.Join(slices.Compact(all), ",")
}

// Exclusions returns the excluded volumes, each with the reason. A volume that several pods share is excluded by
// their annotations only if all of them have one.
func Exclusions(all []*v1.Pod, claims []*v1.PersistentVolumeClaim, volumes []*v1.PersistentVolume) map[string]string {
	labelled := map[string]string{}
	byName := map[string]*v1.PersistentVolume{}
	for _, v := range volumes {
		byName[v.Name] = v
		if v.Labels[excludeLabel] == "true" {
			labelled[v.Name] = "it has the label " + excludeLabel
		}
	}

	volumeOf := map[types.NamespacedName]string{}
	for _, c := range claims {
		// Anyone can name a volume in a claim's spec, so the volume must name the claim too. The claim's phase does not
		// show that, because it is Pending while its data is missing.
		volume := byName[c.Spec.VolumeName]
		if volume == nil || !storagehelpers.IsVolumeBoundToClaim(volume, c) {
			continue
		}
		volumeOf[types.NamespacedName{Namespace: c.Namespace, Name: c.Name}] = volume.Name
		if c.Labels[excludeLabel] == "true" {
			labelled[volume.Name] = "its claim has the label " + excludeLabel
		}
	}

	excluded := map[string]string{}
	wanted := map[string]bool{}
	for _, pod := range all {
		listed := listedIn(pod, excludesAnnotation)
		for i, v := range pod.Spec.Volumes {
			volume, bound := volumeOf[types.NamespacedName{Namespace: pod.Namespace, Name: pods.ClaimName(pod, &pod.Spec.Volumes[i])}]
			if bound && slices.Contains(listed, v.Name) {
				excluded[volume] = fmt.Sprintf("pod %s/%s lists it in %s", pod.Namespace, pod.Name, excludesAnnotation)
			} else if bound {
				wanted[volume] = true
			}
		}
	}
	maps.DeleteFunc(excluded, func(volume, _ string) bool { return wanted[volume] })
	maps.Copy(excluded, labelled)
	return excluded
}

// listedIn returns the names of volumes in one of a pod's annotations.
func listedIn(pod metav1.Object, annotation string) []string {
	return strings.FieldsFunc(pod.GetAnnotations()[annotation], func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}
