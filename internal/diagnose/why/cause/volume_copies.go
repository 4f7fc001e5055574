package cause

import (
	"fmt"
	"path"
	"time"

	"github.com/dustin/go-humanize"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/diagnose/why/finding"
	"github.com/proa-project/proa/internal/diagnose/why/remedy"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/sys/printable"
)

// hasChangedCopies reports whether a claim's volume has been moved or restored, so that other nodes are worth asking about it.
func hasChangedCopies(pv *v1.PersistentVolume) bool {
	return pv != nil && pv.Spec.ClaimRef != nil && pv.Annotations[relocation.Copy] != ""
}

// copiesOfClaim reports the other copies of the claim in question.
func copiesOfClaim(e *pass, c *v1.PersistentVolumeClaim) (found []Finding) {
	if e.subject != c.UID || e.surveying || e.Foreign || c.Status.Phase != v1.ClaimBound {
		return nil
	}
	pv := volumes.find(e, "", c.Spec.VolumeName)
	if !hasChangedCopies(pv) || pv.Spec.ClaimRef.UID != c.UID {
		return nil
	}
	for _, n := range nodes.hints(e, "") {
		for _, d := range directoriesOn(e, n) {
			if d.IsDataOf(pv.Name) {
				found = append(found, otherCopy(e, n, d, pv))
			}
		}
	}
	return found
}

// unusedDirectories reports the directories that no volume owns. What a restore has set aside is expected.
func unusedDirectories(e *pass, namespace string, _ []Finding) (found []Finding) {
	if namespace != "" && !hasClaimWithChangedCopies(e, namespace) {
		return nil
	}
	for _, n := range nodes.hints(e, "") {
		var unowned []string
		for _, d := range directoriesOn(e, n) {
			if d.Volume != "" || d.SetAside {
				continue
			}
			switch pv := volumeNamedBy(e, d); {
			case namespace != "" && (pv == nil || pv.Spec.ClaimRef.Namespace != namespace):
			case pv != nil || d.CopyOf != "":
				found = append(found, otherCopy(e, n, d, pv))
			default:
				unowned = append(unowned, fmt.Sprintf("%s (%s)", printable.Word(d.Path), humanize.IBytes(d.Bytes)))
			}
		}
		if len(unowned) > 0 {
			found = append(found, Finding{
				Object: refOf(n), Reason: "UnownedDirectory", Severity: finding.Info, Latent: true,
				What: "has data that no volume owns, and that backups include", Because: finding.Enumerate(unowned),
			})
		}
	}
	return found
}

func hasClaimWithChangedCopies(e *pass, namespace string) bool {
	if e.Foreign {
		return false
	}
	for _, c := range claims.hints(e, namespace) {
		if c.Status.Phase == v1.ClaimBound && hasChangedCopies(volumes.find(e, "", c.Spec.VolumeName)) {
			return true
		}
	}
	return false
}

// volumeNamedBy returns the claimed volume that has a directory's name, or nil.
func volumeNamedBy(e *pass, d volumeusage.Directory) *v1.PersistentVolume {
	pv := volumes.find(e, "", path.Base(d.Path))
	if pv == nil || pv.Spec.ClaimRef == nil || !relocation.IsBuiltIn(pv) {
		return nil
	}
	return pv
}

// otherCopy describes a directory with data of a claim that does not use it. pv is nil if the directory's volume is gone.
func otherCopy(e *pass, n *v1.Node, d volumeusage.Directory, pv *v1.PersistentVolume) Finding {
	f := Finding{Object: refOf(n), Reason: "OtherCopy", Severity: finding.Info, Latent: true}
	claim := d.CopyOf
	if pv != nil {
		claim = pv.Spec.ClaimRef.Namespace + "/" + pv.Spec.ClaimRef.Name
	}

	// A move is about to delete its spare copy, and a caller that waits cannot choose between two copies.
	if pv != nil && pv.Annotations[relocation.SpareCopy] != n.Name && !e.waiting {
		f.Severity = finding.Warning
		f.Latent = false
		f.Remedy = remedy.MoveVolume(pv, n, nil, []volumeusage.Directory{d})
	}

	f.What = "has another copy of claim " + printable.Word(claim)
	if !d.Modified.IsZero() {
		f.What += ", last written at " + d.Modified.UTC().Format(time.DateTime) + " UTC"
	}
	f.Because = fmt.Sprintf("%s (%s) is not in use, and may have writes that exist nowhere else",
		printable.Word(d.Path), humanize.IBytes(d.Bytes))
	return f
}
