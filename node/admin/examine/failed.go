package examine

import (
	"context"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/outbound/badmail"
)

func (n *Node) failedMail() []doctor.Finding {
	f := doctor.FailedMail{Node: n.Host.Name, Settings: n.Stages.Catalog.Config().FailedMail()}
	kept, spam, err := n.Stages.Failed.SummaryBesidesSpam()
	if time.Since(kept.Lost.Last) < f.Settings.MaxAge {
		f.Lost = kept.Lost.Messages
	}
	f.Messages, f.Oldest, f.Spam = kept.Messages, kept.Oldest, spam
	f.BadRecipients = n.Stages.Failures.AreEveryday(kept.Messages, kept.Oldest) && n.Stages.Failed.OnlyBadRecipients()
	f.BouncesSuppressed = n.Stages.Failed.HasSuppressedBounce()
	if err != nil {
		f.Unreadable = err.Error()
	} else if m, err := n.Stages.Failed.Load(kept.Latest); err == nil {
		f.LastError = m.Outcomes[len(m.Outcomes)-1].Explained()
	} else {
		f.LastError = err.Error()
	}
	found := f.Judge()
	for i, finding := range found {
		if finding.Remedy.GetKind() == doctor.Resend {
			found[i] = n.behindFailing(finding, time.Now())
		}
	}
	return found
}

func (n *Node) badmail(ctx context.Context) (found []doctor.Finding) {
	for _, folder := range n.Stages.Reports.BadmailFolders() {
		switch count, newest, err := badmail.Since(ctx, folder, time.Now().Add(-doctor.BadmailAge)); {
		case count > 0:
			found = append(found, n.behindFailing(doctor.BadmailFound(folder, count, newest.Reason), newest.Kept))
		case err != nil:
			found = append(found, doctor.Undecided(doctor.Badmail, "The folder cannot be read: "+err.Error()+"."))
		}
	}
	reports := n.Stages.Reports
	counted := func(file, what string, finding func(count int, reason string) doctor.Finding) {
		skipped, err := badmail.ReadSkipped(file)
		if err != nil {
			found = append(found, doctor.Undecided(doctor.Badmail, "The count of "+what+" cannot be read: "+err.Error()+"."))
		} else if count := skipped.Since(time.Now().Add(-doctor.BadmailAge)); count > 0 {
			found = append(found, n.behindFailing(finding(count, skipped.Reason), skipped.Until()))
		}
	}
	counted(reports.Skipped, "refused bounces", func(count int, reason string) doctor.Finding {
		return doctor.BouncesRefused(reports.Skipped, count, reason)
	})
	counted(badmail.TruncatedCount(reports.Badmail), "truncated badmail", func(count int, reason string) doctor.Finding {
		return doctor.BadmailTruncated(badmail.TruncatedFolder(reports.Badmail), count, badmail.MaxTruncated, reason)
	})
	return found
}
