package doctor

import (
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Codes of the checks of automatic backups.
const (
	NoRecoveryKey     = "no-recovery-key"
	RecoveryKeyOnHost = "recovery-key-on-host"
	BackupOverdue     = "backup-overdue"
	BackupsOnOneDisk  = "backups-on-one-disk"
	BackupCopyFails   = "backup-copy-fails"
)

var backupChecks = []Check{
	{Code: RecoveryKeyOnHost, Area: Host, Limit: localLimit, Passed: "No recovery key was left on the host.",
		Impact: Advice, Title: "the recovery key is still on the host",
		NextStep: "Move the recovery key from the host to your password manager.",
		Explanation: "Without a terminal, `postroad init` writes the [recovery key](../backup.md#the-recovery-key) to a file. " +
			"A key that stays there is lost together with the host, and opens all backups for an intruder."},
	{Code: NoRecoveryKey, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "The organisation has a recovery key.",
		Impact: Advice, Title: "no backups are made, because there is no recovery key",
		Explanation: "The members of etcd make no backups until the organisation has a [recovery key](../backup.md#the-recovery-key). " +
			"The check is skipped in a demo."},
	{Code: BackupOverdue, Area: Cluster, OfCluster: true, Limit: LongestLimit, Causes: []string{EtcdDown, EtcdMemberDown},
		Passed: "The backups are up to date.",
		Impact: Endangers, Title: "a backup is overdue",
		Explanation: "A member of etcd has failed to make its last backup, has made none for 26 hours, or backs up the key of a replaced root."},
	{Code: BackupsOnOneDisk, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "The backups are in more than one place.",
		Impact: Advice, Title: "all backups are on one disk",
		NextStep:    "Set up off-host copies of the backups.",
		Explanation: "Only one member of etcd makes backups, and nothing [copies them off its host](../backup.md#copy-backups-off-the-hosts)."},
	{Code: BackupCopyFails, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "No copy of a backup has failed.",
		Impact: Endangers, Title: "a backup cannot be copied off its host",
		Explanation: "The folder or the command that copies a member's backups off its host has failed. The member tries again every minute."},
}

// backupWithin leaves the daily backup some time.
const backupWithin = 26 * time.Hour

// LeftRecoveryKey is the finding for a file in which init has left the key.
func LeftRecoveryKey(path string) Finding {
	return Finding{Code: RecoveryKeyOnHost, Result: Warn,
		Text:  "The recovery key is still in " + path + ". It would be lost together with this host, and no backup could be opened.",
		Cure:  "Put the key into your password manager. As root on that host, this command shows it and deletes the file:",
		Paste: "postroadctl recovery show"}
}

// backups judges what the members say about their automatic backups.
func (c ClusterFacts) backups(now time.Time) (found []Finding) {
	var making []*directoryv1.Member
	var known, silent, copying int
	for _, m := range c.Members {
		b := m.GetBackups()
		if m.GetRole() == "" {
			silent++
		} else if b != nil {
			known++
		}
		if b.GetKey() != "" || b.GetFault() != "" {
			making = append(making, m)
			found = append(found, backupsOf(m, now)...)
		}
		if b.GetCopiedUnixMs() != 0 || b.GetCopyFault() != "" {
			copying++
		}
	}
	skip := func(why string, codes ...string) {
		for _, code := range append(codes, BackupOverdue, BackupsOnOneDisk, BackupCopyFails) {
			found = append(found, Finding{Code: code, Result: Skip, Text: why, Undecided: silent > 0})
		}
	}
	switch {
	case known == 0:
		skip("No member of etcd reports on backups. Only an upgraded `postroad etcd` makes them.", NoRecoveryKey)
	case len(making) == 0 && c.Organization == nil:
		skip("The node has no configuration.", NoRecoveryKey)
	case len(making) == 0 && c.demo():
		skip("All nodes listen on loopback addresses, as in a demo.", NoRecoveryKey)
	case len(making) == 0:
		skip("The organisation has no recovery key.")
		found = append(found, Finding{Code: NoRecoveryKey, Result: Warn, Text: "The organisation has no recovery key, so no backups are made.",
			Cure: whereKeyIs, Paste: "postroadctl recovery create"})
	case len(making)+silent == 1 && copying == 0:
		found = append(found, Finding{Code: BackupsOnOneDisk, Result: Warn, Object: memberObject(making[0]),
			Text: "All backups are on the same host as the configuration, and would be lost together with it.",
			Cure: copyBackups(manualOnHost), InImage: advise(copyBackups(manualInImage)),
			InPod: advise("The steward copies each backup into a Secret.", inStewardLog+" it has not.")})
	}
	return found
}

func copyBackups(manual string) string {
	return "Add --backup-folder or --backup-command to /etc/postroad/etcd.env on that host, as " + manual + "backup.md describes, " +
		"or keep the configuration on more hosts, as members of etcd. A folder counts only if it is on another file system."
}

func backupsOf(m *directoryv1.Member, now time.Time) (found []Finding) {
	b := m.GetBackups()
	warn := func(code, text, cure, paste string) *Finding {
		found = append(found, Finding{Code: code, Result: Warn, Object: memberObject(m), DependsOn: []string{Etcd}, Text: text, Cure: cure, Paste: paste})
		return &found[len(found)-1]
	}
	const readLog = "journalctl -u postroad-etcd --grep backup_"
	switch age := now.Sub(time.UnixMilli(b.GetNewestUnixMs())); {
	case b.GetFault() != "":
		warn(BackupOverdue, "The last backup failed: "+sentence(b.GetFault()), "Fix the cause. The member tries again by itself.", "")
	case age > backupWithin:
		f := warn(BackupOverdue, fmt.Sprintf("The newest backup is %s old.", syntax.RoundAge(age.Milliseconds())),
			"A member makes backups only while etcd has a quorum. Check the clock and the log on its host:", readLog)
		f.InImage = advise("A member makes backups only while etcd has a quorum. Check the host's clock, and look for backup_ in the container's log.")
	case b.GetRootOutdated():
		warn(BackupOverdue, "The backups hold the key of an earlier root, and not that of the newest.", whereKeyIs, "postroadctl recovery update")
	}
	if why := b.GetCopyFault(); why != "" {
		f := warn(BackupCopyFails, "The newest backup was not copied off the host: "+sentence(why),
			"Check --backup-folder and --backup-command in /etc/postroad/etcd.env on its host. The log has the output of the command:", readLog)
		f.InImage = advise("Check --backup-folder in the file etcd.env of the container's mounted folder, and that user 6910 may write there.", inItsLog)
		f.InPod = advise(inStewardLog + ".")
	}
	return found
}
