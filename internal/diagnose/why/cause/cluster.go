package cause

import (
	"cmp"
	"slices"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/diagnose/why/finding"
)

// clusterSettings reports the add-ons and settings that are not applied, and the backups that fail. They are not API objects.
func clusterSettings(e *pass, namespace string, _ []Finding) (found []Finding) {
	if namespace != "" {
		return nil
	}
	e.needs.Servers = true
	for _, addon := range e.Configuration.FailedAddons {
		found = append(found, Finding{
			Object: finding.Ref{Kind: "Addon", Name: addon.File}, Reason: "AddonFailed", Severity: finding.Error,
			What: "is not applied", Because: addon.Error, Remedy: "edit or remove the file in addons/ of a server's data directory",
		})
	}

	ref, state := finding.Ref{Kind: "Settings", Name: "cluster"}, e.Configuration.Settings
	if state.RolledBack != "" {
		found = append(found, Finding{
			Object: ref, Reason: "SettingsRolledBack", Severity: finding.Warning, What: "were not changed", Because: state.RolledBack,
			Remedy: "fix the cause and repeat the change with `proa up`; `proa restart` on " + state.ChangedBy + " dismisses this",
		})
	}
	for _, difference := range state.Differences {
		found = append(found, Finding{
			Object: ref, Reason: "ServersDiffer", Detail: difference, Severity: finding.Warning, What: "may differ between servers",
			Because: difference, Remedy: "compare `proa settings` on the servers",
		})
	}
	return append(found, backupFindings(e.Servers)...)
}

func backupFindings(servers []control.Status) (found []Finding) {
	for _, server := range servers {
		for _, health := range server.BackupHealth {
			for _, alarm := range health.Alarms {
				f := backupFinding(server.Node, health.Schedule, alarm)
				covers := func(other Finding) bool {
					isCause := other.Reason == control.BackupFailed && f.Reason == control.BackupOverdue
					return other.Object == f.Object && (other.Reason == f.Reason || isCause)
				}
				if !slices.ContainsFunc(found, covers) {
					found = append(found, f)
				}
			}
		}
	}
	return found
}

var backupFaults = map[string]struct{ what, remedy string }{
	control.BackupFailed:        {"is not written", "fix the cause; proa tries again within 30 minutes"},
	control.BackupOverdue:       {"is not written", "check `proa status` and the log of the server that leads the controllers"},
	control.BackupIncomplete:    {"lacks some volumes", "fix the cause, or delete claims that are lost; retention keeps their last good copy"},
	control.BackupNotUploaded:   {"stays on the server", "make a key with `age-keygen`, and run `proa up --backup-recipients PUBLIC-KEY`"},
	control.BackupNotPruned:     {"takes more and more space", "allow the credentials of s3.yaml to delete objects and to abort uploads"},
	control.BackupDamaged:       {"has lost data", "check the storage, and that no lifecycle rule deletes or archives its objects"},
	control.BackupProvisional:   {"is not chosen by a restore", "run `proa backup URL --take-over` on the cluster that is in use"},
	control.BackupMisconfigured: {"would fail on this server", "copy s3.yaml from another server to this one"},
}

func backupFinding(server, schedule string, alarm control.BackupAlarm) Finding {
	fault := backupFaults[alarm.Reason]
	f := Finding{
		Object: finding.Ref{Kind: "Backup", Name: "off-site"}, Reason: finding.Reason(alarm.Reason),
		Severity: finding.Warning, Because: alarm.Message,
		What: cmp.Or(fault.what, "has an alarm"), Remedy: fault.remedy,
	}
	switch {
	case schedule == control.SnapshotSchedule:
		f.Object = finding.Ref{Kind: "Snapshot", Name: server}
		f.Remedy = "check the free space and the log of " + server + "; proa keeps trying"
	case alarm.Reason == control.BackupMisconfigured:
		f.Object.Name = server
	case alarm.Reason == control.BackupFailed, alarm.Reason == control.BackupOverdue:
		f.Severity = finding.Error
	}
	return f
}
