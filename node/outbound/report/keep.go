package report

import (
	"cmp"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/outbound/badmail"
	"github.com/postroad/postroad/node/outbound/dsn"
)

// keep stores a message whose recipients have failed. After an error the message stays in its queue and may still arrive,
// so the copy that can be sent again is the last thing that is written. unreported indexes the targets whose bounce was suppressed.
func (r *Writer) keep(env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content, unreported []int) (kept bool, err error) {
	suppressed := len(unreported) > 0
	noticed := env.From.IsZero() && len(unreported) < len(targets)
	if noticed { // the postmaster's notice points to the badmail folder
		err = r.keepAsBadmail(env, targets, outcomes, content)
	}
	if err == nil && r.KeepFailed != nil {
		kept, err = r.KeepFailed(env, targets, outcomes, content, suppressed)
	}
	if err == nil && suppressed && !kept && !noticed {
		err = r.keepAsBadmail(env, pick(targets, unreported), pick(outcomes, unreported), content)
	}
	return kept, err
}

// keepSpam stores a message that has failed as suspected spam, and reports whether it is kept. Otherwise it is treated like
// other mail, because its bounce may be all that is left of a message that was no spam. After a later error, the worst
// result is a needless copy.
func (r *Writer) keepSpam(kind dsn.Kind, env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content) (bool, error) {
	if kind != dsn.Failure || !mail.RefusedAsSpam(outcomes) || r.KeepFailed == nil {
		return false, nil
	}
	return r.KeepFailed(env, targets, outcomes, content, false)
}

// skipBadmail records an undeliverable bounce without storing it.
func (r *Writer) skipBadmail(env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, kept original) error {
	r.skippedLock.Lock()
	defer r.skippedLock.Unlock()
	why := reasons(targets, outcomes)
	if err := badmail.Skip(r.Skipped, strings.Join(why, "; "), time.Now()); err != nil {
		return err
	}
	r.metrics.kept.Inc()
	r.logUndeliverable(env, why, kept)
	return nil
}

func (r *Writer) logUndeliverable(env *mail.Envelope, why []string, kept original) {
	r.Logger.Warn("bounce_undeliverable", zap.Stringer("id", env.ID), zap.Stringer("original", kept.id),
		zap.String("server", kept.server), zap.Strings("why", why))
}

func reasons(targets []mail.Target, outcomes []mail.Outcome) (why []string) {
	for i, t := range targets {
		why = append(why, t.Address.String()+": "+outcomes[i].Status.String()+" "+outcomes[i].Text)
	}
	return why
}

func (r *Writer) keepAsBadmail(env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content) error {
	mu := &r.badmailLocks[int(env.ID[len(env.ID)-1])%len(r.badmailLocks)]
	mu.Lock()
	defer mu.Unlock()
	copied := *env
	copied.Recipients = nil
	why := reasons(targets, outcomes)
	for _, t := range targets {
		copied.Recipients = append(copied.Recipients, mail.Recipient{Address: t.Address})
	}
	folder, err := r.writeBadmail(&copied, strings.Join(why, "; "), content)
	if err != nil {
		return err
	}
	r.metrics.kept.Inc()
	r.Logger.Warn("message_kept_as_badmail", zap.Stringer("id", env.ID), zap.Stringer("sender", env.From),
		zap.String("folder", folder), zap.Strings("why", why))
	return nil
}

// writeBadmail returns the folder that has the message. It truncates a message that would take the space of new mail. The
// exceptions are journal reports, and mail for a folder that an administrator has named in order to keep everything.
func (r *Writer) writeBadmail(env *mail.Envelope, why string, content mail.Content) (folder string, _ error) {
	named := r.Directory().Undeliverable(r.Server, env.VirtualServer).BadmailDirectory
	folder = cmp.Or(named, r.Badmail)
	whole := named != "" || r.Room == nil || r.Room().Plenty(content.Size()) || badmail.Has(folder, env.ID) || mayBeJournal(env, content)
	rd, err := content.Open()
	if err != nil {
		return "", err
	}
	defer rd.Close()
	if !whole {
		r.scarceLock.Lock()
		defer r.scarceLock.Unlock()
		if whole, err = r.Room().Fits(folder, content.Size()); err != nil {
			return "", err
		}
	}
	if whole {
		return folder, badmail.Keep(folder, env, why, rd, time.Now())
	}
	return badmail.TruncatedFolder(folder), badmail.KeepTruncated(folder, env, why, rd, content.Size(), time.Now())
}

// mayBeJournal reports whether a message is a journal report of the organisation, or its header cannot be read.
func mayBeJournal(env *mail.Envelope, content mail.Content) bool {
	if !env.Ours() {
		return false
	}
	fields, err := header.Of(content)
	return err != nil || dsn.IsJournal(fields)
}
