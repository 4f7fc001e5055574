package cause

import (
	"cmp"
	"strings"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/sys/lazyregexp"
	"github.com/proa-project/proa/internal/sys/printable"
)

// knownMessage is a message of the cluster or of widely used programs. In its remedy, $1 and so on are the submatches.
type knownMessage struct {
	pattern *lazyregexp.Regexp
	remedy  string
}

func known(pattern, remedy string) knownMessage {
	return knownMessage{lazyregexp.MustCompile(pattern), remedy}
}

var submatch = lazyregexp.MustCompile(`\$\d`)

// remedyFor returns the remedy of the first pattern that matches, or "". A message can quote a tenant's text, so a pattern
// applies only if the submatches that it inserts are single words.
func remedyFor(table []knownMessage, message string) string {
	for _, k := range table {
		m := k.pattern.FindStringSubmatchIndex(message)
		if m == nil {
			continue
		}
		inserted := k.pattern.ExpandString(nil, strings.Join(submatch.FindAllString(k.remedy, -1), ""), message, m)
		if printable.IsWord(string(inserted)) {
			return string(k.pattern.ExpandString(nil, k.remedy, message, m))
		}
	}
	return ""
}

var evictedForDisk = lazyregexp.MustCompile(`^Evicted: .*(low on resource: (ephemeral-storage|inodes)|had condition: \[DiskPressure)`)

// messageAdvice returns the remedy for a message of the scheduler or a node, or "".
func messageAdvice(e *pass, message string) string {
	if evictedForDisk.MatchString(message) {
		_, remedy := conditionTaint(e, v1.TaintNodeDiskPressure)
		return remedy
	}
	remedy := remedyFor(nodeMessages, message)
	if strings.HasPrefix(message, "0/") {
		return cmp.Or(remedyFor(schedulerReasons, message), remedyFor(nodeFilters, message), remedy)
	}
	return remedy
}

var schedulerReasons = []knownMessage{
	known(`Insufficient (\S+?)[,.]( |$)`, "lower the pod's $1 request, or delete other pods; kubectl describe node lists their requests"),
	known(`free ports`, "only one pod per node can use a hostPort: choose another port, run fewer such pods, or use a Service instead"),
	known(`anti-affinity`, "required pod anti-affinity excludes the nodes: add a node, run fewer replicas, or make the rule preferred"),
	known(`pod affinity`, "start a pod that the podAffinity selects on a node with its topologyKey label, or make the rule preferred"),
	known(`missing required label`, "label the nodes with the constraint's topologyKey, or set whenUnsatisfiable to ScheduleAnyway"),
	known(`topology spread`, "add a node in another topology domain, or set whenUnsatisfiable to ScheduleAnyway"),
	known(`Too many pods`, "delete other pods, add a node, or raise the node's --max-pods"),
	known(`ReadWriteOncePod`, "only one pod can use the claim: run only one, or give each pod its own claim"),
	known(`PersistentVolume's node affinity`,
		"the pod can run only on a node that its volume's nodeAffinity selects; kubectl describe pv shows it"),
}

// nodeFilters are the scheduler's first filters, so they matter only if no other node got further.
var nodeFilters = []knownMessage{
	known(`node affinity/selector`, "label a node to match the pod's nodeSelector or node affinity"),
	known(`unschedulable`, "run kubectl uncordon to make the node schedulable again"),
	known(`untolerated taint`, "add a toleration for the taint to the pod, or add a node without the taint"),
}

var nodeMessages = []knownMessage{
	known(`(configmap|secret|persistentvolumeclaim|serviceaccount)s? "([^"]+)" not found`,
		"create the $1 $2 in the pod's namespace, or correct its name in the pod's spec"),
	known(`couldn't find key (\S+) in (ConfigMap|Secret) (\S+)`, "add the key $1 to the $2 $3, or correct the key in the pod's spec"),
	known(`runAsUser breaks non-root policy`, "runAsUser 0 contradicts runAsNonRoot: choose another user"),
	known(`driver name (\S+) not found in the list of registered CSI`,
		"install the CSI driver $1 on the node, or correct the volume's driver"),
	known(`^(OutOf\w+|NodeAffinity|NodePorts):`,
		"the node rejected the pod: if spec.nodeName bypassed the scheduler, use a nodeSelector instead"),
	known(`runAsNonRoot`, "set runAsUser to a non-root user, or use an image that runs as one"),
	known(`references non-existent (?:config|secret) key: (\S+)`,
		"add the key $1 to the volume's source, or remove it from the volume's items"),
	known(`hostPath (?:type check failed|.+ doesn't exist)`, "create the path on the node, or correct the volume's path or type"),
	known(`MountVolume\..*: path "[^"]+" does not exist`,
		"if the volume had data, mount its disk or put the data back; for a new one, create the path on the node, "+
			"or correct the PersistentVolume's path or nodeAffinity"),
	known(`MountVolume\..*: the volume's data is missing`,
		"if the volume is on another disk, mount that; otherwise restore the claim from a backup with `proa restore`"),
	known(`invalid reference format`, "correct the image name: it has the form [REGISTRY/]NAME[:TAG], with NAME in lower case"),
	known(`exec format error`, wrongFormatAdvice),
	known(`^SysctlForbidden`, "remove the sysctl from the pod, or add it to allowedUnsafeSysctls in the node's settings"),
	known(`^Evicted: .*(exceeds|exceeded) .*limit`, "write less to local storage, or raise that limit"),
	known(`unbound immediate PersistentVolumeClaims`, "the claim has no volume yet; kubectl describe pvc shows why"),
	known(`error processing PVC (\S+): PVC is not bound`, "the scheduler triggers provisioning of the claim's volume, "+
		"and spec.nodeName bypasses the scheduler: use the nodeSelector kubernetes.io/hostname instead"),
	known(`unable to start container process:.*exec[: ].*(not found in \$PATH|no such file or directory)`,
		"the command does not exist in the image: fix the container's command, or use another image"),
	known(`unable to start container process:.*exec[: ].*permission denied`,
		"the container's user may not execute the command: fix its file mode in the image, or change runAsUser"),
	known(`OOMKilled`, "raise its memory limit"),
	known(`^DeadlineExceeded`, "the pod exceeded activeDeadlineSeconds: recreate it with a higher value"),
	known(`^Evicted: .*low on resource`, "the node ran low on this resource: set resource requests so that the pod is not evicted first"),
}
