package explain

import (
	"fmt"
	"regexp"
	"strings"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/sys/printable"
)

// knownReasons maps error message patterns to suggested fixes. The first matching pattern is used. In the fix, $1, $2
// and so on are replaced by the pattern's submatches.
var knownReasons = []struct {
	reason *regexp.Regexp
	remedy string
}{
	{regexp.MustCompile(`(configmap|secret|persistentvolumeclaim|serviceaccount)s? "([^"]+)" not found`), `create the $1 $2 in the pod's namespace; the pod then starts automatically`},
	{regexp.MustCompile(`couldn't find key (\S+) in (ConfigMap|Secret) (\S+)`), `add the key $1 to the $2 $3, or correct the key in the pod's spec`},
	{regexp.MustCompile(`runAsUser breaks non-root policy`), `runAsUser 0 contradicts runAsNonRoot: choose another user`},
	{regexp.MustCompile(`driver name (\S+) not found in the list of registered CSI`), `install the CSI driver $1 on the node, or correct the volume's driver`},
	{regexp.MustCompile(`^(OutOf\w+|NodeAffinity|NodePorts):`), `the node rejected the pod: if spec.nodeName bypassed the scheduler, use a nodeSelector instead`},
	{regexp.MustCompile(`runAsNonRoot`), `set runAsUser to a non-root user, or use an image that runs as one`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*Insufficient (\S+?)[,.]( |$)`), `lower the pod's $1 request, or delete other pods; kubectl describe node lists their requests`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*free ports`), `only one pod per node can use a hostPort: choose another port, run fewer such pods, or use a Service instead`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*anti-affinity`), `required pod anti-affinity excludes the nodes: add a node, run fewer replicas, or make the rule preferred`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*pod affinity`), `start a pod that the podAffinity selects on a node with its topologyKey label, or make the rule preferred`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*missing required label`), `label the nodes with the constraint's topologyKey, or set whenUnsatisfiable to ScheduleAnyway`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*topology spread`), `add a node in another topology domain, or set whenUnsatisfiable to ScheduleAnyway`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*Too many pods`), `delete other pods, add a node, or raise the node's --max-pods`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*ReadWriteOncePod`), `only one pod can use the claim: run only one, or give each pod its own claim`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*PersistentVolume's node affinity`), `the pod can run only on a node that its volume's nodeAffinity selects; kubectl describe pv shows it`},
	// The nodes with these reasons failed the first filters, so they matter only if no other node got further.
	{regexp.MustCompile(`^0/\d+ nodes are available:.*node affinity/selector`),
		`label a node to match the pod's nodeSelector or node affinity`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*unschedulable`), `run kubectl uncordon to make the node schedulable again`},
	{regexp.MustCompile(`^0/\d+ nodes are available:.*untolerated taint`),
		`add a toleration for the taint to the pod, or add a node without the taint`},
	{regexp.MustCompile(`references non-existent (?:config|secret) key: (\S+)`), `add the key $1 to the volume's source, or remove it from the volume's items`},
	{regexp.MustCompile(`hostPath type check failed`), `create the path on the node, or correct the volume's path or type`},
	{regexp.MustCompile(`MountVolume\..*: path "[^"]+" does not exist`),
		`create the path on the node, or correct the PersistentVolume's path or nodeAffinity`},
	{regexp.MustCompile(`invalid reference format`), `correct the image name: it has the form [REGISTRY/]NAME[:TAG], with NAME in lower case`},
	{regexp.MustCompile(`exec format error`), `the command is built for another CPU architecture, or is a script without a #! line`},
	{regexp.MustCompile(`^SysctlForbidden`), `remove the sysctl from the pod, or add it to allowedUnsafeSysctls in the node's settings`},
	{regexp.MustCompile(`^Evicted: .*(exceeds|exceeded) .*limit`), `write less to local storage, or raise that limit`},
	{regexp.MustCompile(`unbound immediate PersistentVolumeClaims`), `the claim has no volume yet; kubectl describe pvc shows why`},
	{regexp.MustCompile(`error processing PVC (\S+): PVC is not bound`), `the scheduler triggers provisioning of the claim's volume, and spec.nodeName bypasses the scheduler: use the nodeSelector kubernetes.io/hostname instead`},
	{regexp.MustCompile(`unable to start container process:.*exec[: ].*(not found in \$PATH|no such file or directory)`), `the command does not exist in the image: fix the container's command, or use another image`},
	{regexp.MustCompile(`unable to start container process:.*exec[: ].*permission denied`), `the container's user may not execute the command: fix its file mode in the image, or change runAsUser`},
	{regexp.MustCompile(`OOMKilled`), `raise its memory limit`},
	{regexp.MustCompile(`^DeadlineExceeded`), `the pod exceeded activeDeadlineSeconds: recreate it with a higher value`},
	{regexp.MustCompile(`^Evicted: .*(low on resource: (ephemeral-storage|inodes)|had condition: \[DiskPressure)`), freeDiskSpace},
	{regexp.MustCompile(`^Evicted: .*low on resource`), `the node ran low on this resource: set resource requests so that the pod is not evicted first`},
}

var submatch = regexp.MustCompile(`\$\d`)

// Advice returns the remedy for a message of the scheduler or a node, or "". Such a message can quote a tenant's text, so
// a pattern applies only if the submatches that it inserts are single words.
func Advice(message string) string {
	for _, a := range knownReasons {
		m := a.reason.FindStringSubmatchIndex(message)
		if m == nil {
			continue
		}
		inserted := a.reason.ExpandString(nil, strings.Join(submatch.FindAllString(a.remedy, -1), ""), message, m)
		if printable.IsWord(string(inserted)) {
			return string(a.reason.ExpandString(nil, a.remedy, message, m))
		}
	}
	return ""
}

// probeRequirement describes what the container must do to pass a probe.
func probeRequirement(p *v1.Probe, kind string) string {
	need := max(p.SuccessThreshold, 1)
	if kind == "Startup" {
		need = 1
	}
	times := ""
	if need > 1 {
		times = fmt.Sprintf(" %d times in a row", need)
	}
	switch {
	case p.HTTPGet != nil:
		scheme := strings.ToLower(string(p.HTTPGet.Scheme))
		if scheme == "" {
			scheme = "http"
		}
		url := fmt.Sprintf("%s://%s:%s/%s", scheme, orPod(p.HTTPGet.Host), p.HTTPGet.Port.String(), strings.TrimPrefix(p.HTTPGet.Path, "/"))
		return fmt.Sprintf("it must respond to GET %s with a status from 200 to 399%s", printable.Word(url), times)
	case p.TCPSocket != nil:
		return fmt.Sprintf("it must accept connections at %s:%s%s", printable.Word(orPod(p.TCPSocket.Host)), p.TCPSocket.Port.String(), times)
	case p.GRPC != nil:
		return fmt.Sprintf("its gRPC health service on port %d must report SERVING%s", p.GRPC.Port, times)
	case p.Exec != nil:
		return fmt.Sprintf("the command %+q must exit with code 0%s", strings.Join(p.Exec.Command, " "), times)
	}
	return ""
}

func orPod(host string) string {
	if host == "" {
		return "POD"
	}
	return host
}
