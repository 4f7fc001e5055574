package collector

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/kube/velero"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// This file has the rule for the hostPath volumes in a pod's own spec. No backup has their data, so each path that a pod
// can write is recorded as missing until the user excludes it, unless it holds only the node's state.

var (
	// stateTrees are the paths that, with all below them, describe a node or belong to its components.
	stateTrees = strings.Fields(`/bin /boot /dev /lib /lib64 /proc /run /sbin /sys
		/usr/bin /usr/lib /usr/lib64 /usr/libexec /usr/sbin /usr/local/bin /usr/local/sbin /usr/share/ca-certificates /usr/share/zoneinfo
		/etc/ca-certificates /etc/cdi /etc/cni /etc/containerd /etc/docker /etc/kubernetes /etc/modprobe.d /etc/pki /etc/ssl
		/etc/sysctl.d /etc/systemd /etc/udev /opt/cni /var/cache /var/lock /var/log
		/var/lib/calico /var/lib/cilium /var/lib/cni /var/lib/containerd /var/lib/containers /var/lib/docker/containers /var/lib/kubelet`)
	// statePaths are the same without what is below them, where users keep data too.
	statePaths = strings.Fields(`/etc /usr /usr/share /usr/src /var/lib/docker
		/etc/group /etc/hostname /etc/hosts /etc/localtime /etc/machine-id /etc/os-release /etc/passwd /etc/resolv.conf /etc/timezone`)
)

// holdsData reports whether a path in a hostPath volume of that type may hold data of the user's.
func holdsData(nodePath string, kind v1.HostPathType) bool {
	switch {
	case kind == v1.HostPathBlockDev:
		return true
	case kind == v1.HostPathSocket || kind == v1.HostPathCharDev || path.Ext(nodePath) == ".sock":
		return false
	}
	isBelow := func(tree string) bool { return strings.HasPrefix(nodePath+"/", tree+"/") }
	return !slices.Contains(statePaths, nodePath) && !slices.ContainsFunc(stateTrees, isBelow)
}

// writtenPaths returns the paths with data that a pod can write through one of its volumes.
func writtenPaths(spec *v1.PodSpec, volume v1.Volume) (paths []string) {
	if volume.HostPath == nil {
		return nil
	}
	var mounts []v1.VolumeMount
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		mounts = append(mounts, c.VolumeMounts...)
	}
	for _, c := range spec.EphemeralContainers {
		mounts = append(mounts, c.VolumeMounts...)
	}

	for _, m := range mounts {
		nodePath := nodespec.Canonical(path.Join("/", volume.HostPath.Path, m.SubPath))
		if m.Name == volume.Name && !m.ReadOnly && holdsData(nodePath, ptr.Deref(volume.HostPath.Type, "")) {
			paths = append(paths, nodePath)
		}
	}
	return paths
}

// pathUse is how the pods of one workload use one path.
type pathUse struct {
	owner *workload
	path  string
}

// hostPathRecords returns a record for each path and workload, the excluded ones first. advise returns how to exclude
// volumes of a workload.
func hostPathRecords(all []workload, advise func(owner *workload, volumes []string) string) (records []archive.Record) {
	byUID := map[types.UID]*workload{}
	for i := range all {
		byUID[all[i].UID] = &all[i]
	}

	nodes := map[pathUse][]string{}
	missing := map[pathUse]bool{}
	wanted := map[*workload][]string{} // the volumes that are not excluded
	for i := range all {
		w := &all[i]
		owner := topOwner(w, byUID)
		if owner != w && w.kind != "pod" { // an earlier revision counts only while it has pods
			continue
		}
		for _, volume := range w.template.Spec.Volumes {
			isExcluded := velero.ExcludesVolume(volume.Name, w, owner, &owner.template)
			for _, nodePath := range writtenPaths(&w.template.Spec, volume) {
				use := pathUse{owner, nodePath}
				nodes[use] = append(nodes[use], w.template.Spec.NodeName)
				if !isExcluded {
					missing[use] = true
					wanted[owner] = append(wanted[owner], volume.Name)
				}
			}
		}
	}

	for use := range nodes {
		title := fmt.Sprintf("a hostPath of %s %s/%s", use.owner.kind, use.owner.Namespace, use.owner.Name)
		c := archive.Record{Volume: use.path, Node: onlyNode(nodes[use]), State: archive.Excluded, Reason: title + ", which excludes it"}
		if missing[use] {
			c.State = archive.Missing
			c.Unsupported = true
			c.Reason = title + ": save it with another tool, and " + advise(use.owner, wanted[use.owner])
		}
		records = append(records, c)
	}

	// The limit drops excluded paths first, and a reader that keeps one record per path keeps a missing one.
	slices.SortFunc(records, func(a, b archive.Record) int {
		return cmp.Or(cmp.Compare(a.State, b.State), cmp.Compare(a.Volume, b.Volume), cmp.Compare(a.Reason, b.Reason))
	})
	return records[max(0, len(records)-maxIgnored):]
}

// onlyNode returns the node that all scheduled pods are on, or "".
func onlyNode(nodes []string) string {
	nodes = slices.DeleteFunc(nodes, func(name string) bool { return name == "" })
	if len(slices.Compact(nodes)) != 1 {
		return ""
	}
	return nodes[0]
}

// adviseOnServer annotates the workload itself, because a change of its template would restart its pods.
func adviseOnServer(owner *workload, volumes []string) string {
	if _, isStatic := owner.Annotations[v1.MirrorPodAnnotationKey]; isStatic {
		return "add the annotation `" + velero.ExcludeAnnotation(owner, volumes) + "` to its manifest"
	}
	return fmt.Sprintf("run `kubectl -n %s annotate --overwrite %s/%s %s`",
		owner.Namespace, owner.kind, owner.Name, velero.ExcludeAnnotation(owner, volumes))
}

// HostPathsOnAgent returns the records for an agent's own backup. An agent knows its pods, but not their workloads.
func HostPathsOnAgent(pods []*v1.Pod) []archive.Record {
	var all []workload
	for _, pod := range pods {
		all = append(all, podWorkload(pod))
	}
	return hostPathRecords(all, func(pod *workload, volumes []string) string {
		return "add the annotation `" + velero.ExcludeAnnotation(pod, volumes) + "` to the pod or its template"
	})
}
