package remedy

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/fidelity"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/outofservice"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/sys/printable"
)

// AvoidDifference is for proa's event about something that works only on proa.
func AvoidDifference(event *v1.Event) Remedy {
	advice := fidelity.Of(event.Message).Remedy()
	if event.Reason != fidelity.Reason || advice == "" {
		return Remedy{}
	}
	return give("AvoidDifference", "%s", advice)
}

// MoveVolume is for a volume of the built-in class that a pod needs on another of the cluster's nodes, or of which that node has
// a copy among its directories.
func MoveVolume(pv *v1.PersistentVolume, to *v1.Node, all []*v1.Node, directories []volumeusage.Directory) Remedy {
	if !relocation.IsBuiltIn(pv) || localpath.IsOnNode(pv, to) {
		return Remedy{}
	}

	claim := pv.Spec.ClaimRef.Namespace + "/" + pv.Spec.ClaimRef.Name
	if slices.ContainsFunc(directories, func(d volumeusage.Directory) bool { return d.IsDataOf(pv.Name) }) {
		return give("MoveVolume", "to switch the claim to the copy on node %s, run `proa %s`, which keeps its present data too",
			to.Name, volumeusage.SwitchArgs(printable.Word(claim), to.Name))
	}

	restore := "`proa restore SOURCE --claim " + claim + " --to-node " + to.Name + "`"
	switch i := slices.IndexFunc(all, func(n *v1.Node) bool { return localpath.IsOnNode(pv, n) }); {
	case i >= 0 && nodemeta.IsReady(all[i]):
		return give("MoveVolume", "move the data with `proa volume move %s --to %s`, or let the pod run on its node again", claim, to.Name)
	case i >= 0 && !outofservice.IsDeclared(all[i]):
		return give("MoveVolume", "start the volume's node; if that is lost, turn its host off, and run `%s` and %s",
			outofservice.Command(all[i].Name), restore)
	}
	return give("MoveVolume", "start the volume's node; if that is lost, run %s", restore)
}

// RestoreClaim is for a claim that is held because its data is missing. pv is nil if it cannot be read, and holder
// unless a node reports a directory of that volume.
func RestoreClaim(c *v1.PersistentVolumeClaim, pv *v1.PersistentVolume, holder *v1.Node) Remedy {
	if missingdata.Reason(c) == "" || c.Annotations[missingdata.StartEmpty] == "true" {
		return Remedy{}
	}

	if holder != nil {
		return give("RestoreClaim", "use that data with `proa volume move %s/%s --to %s`", c.Namespace, c.Name, holder.Name)
	}

	restore := "restore it from a backup with `proa restore SOURCE --claim " + c.Namespace + "/" + c.Name + "`; " +
		"--to-node NODE puts it on another node"
	if pv != nil && localpath.Path(pv) != nil && pv.Annotations[storagehelpers.AnnDynamicallyProvisioned] != localpath.Provisioner {
		restore = "put its data back in " + printable.Word(*localpath.Path(pv)) + " on its node, and run `proa restart` there"
	}
	return give("RestoreClaim", "%s\nto start with an empty volume instead, run `%s`", restore, missingdata.Remedy(c.Namespace, c.Name))
}

// ClusterFault is a report of a proa node or server about itself.
type ClusterFault interface {
	v1.NodeCondition | FullDisk | BrokenTunnels | nodemeta.BlockedPort | control.LostFiles | control.FailedAddon | control.BackupAlarm
}

// FullDisk and BrokenTunnels are reports in a node's annotations and conditions.
type (
	FullDisk      struct{ Node *v1.Node }
	BrokenTunnels struct {
		Node *v1.Node
		Peer func(name string) *v1.Node
	}
)

var (
	conditionProcedures = map[string]string{
		"DiskPressure=True": "free disk space on the node, or lower evictionHard in its settings",
		"Ready=Unknown":     "start proa or the kubelet on the node, or restore its connection to the servers",
	}
	backupProcedures = map[string]string{
		control.BackupNotUploaded:   "make a key with `age-keygen`, and run `proa up --backup-recipients PUBLIC-KEY`",
		control.BackupNotPruned:     "allow the credentials of s3.yaml to delete objects and to abort uploads",
		control.BackupProvisional:   "run `proa backup URL --take-over` on the cluster that is in use",
		control.BackupMisconfigured: "copy s3.yaml from another server to this one",
	}
)

// RepairCluster returns the procedure for a fault that a component has found in itself.
func RepairCluster[F ClusterFault](fault F) Remedy {
	var procedure string
	switch f := any(fault).(type) {
	case v1.NodeCondition:
		procedure = conditionProcedures[string(f.Type)+"="+string(f.Status)]
		if f.Reason == nodemeta.CertificateRevoked {
			procedure = "run `proa token create` on a server, and then `proa down --keep-pods` and the printed command on the node's host"
		}
	case FullDisk:
		if nodemeta.HasFullDisk(f.Node) {
			procedure = nodemeta.DiskFullRemedy
		}
	case BrokenTunnels:
		if len(nodemeta.BrokenTunnels(f.Node, f.Peer)) > 0 {
			procedure = nodemeta.TunnelRemedy
		}
	case nodemeta.BlockedPort:
		if f.Remedy != "" {
			procedure = "if other hosts should connect, run that command as root on the node's host"
		}
	case control.LostFiles:
		procedure = "recreate the pod, and exclude that directory from cleanup jobs"
	case control.FailedAddon:
		procedure = "edit or remove the file in addons/ of a server's data directory"
	case control.BackupAlarm:
		procedure = backupProcedures[f.Reason]
	}

	if procedure == "" {
		return Remedy{}
	}
	return give("RepairCluster", "%s", procedure)
}
