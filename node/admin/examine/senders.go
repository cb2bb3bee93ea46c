package examine

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/store/directory"
)

const (
	// guessFor bounds the processor time that the check of passwords takes from mail.
	guessFor = time.Second
	// replacedFor is how long a replaced sender is reported.
	replacedFor = 24 * time.Hour
)

// accountSenders finds the accounts without a sender address. An account that is named like an
// address has at least that one, and one that fetches held mail needs none.
func (w *world) accountSenders(context.Context) []doctor.Finding {
	if w.Stages.Catalog.Hashed() { // its pass would hide the list that the other nodes give
		return []doctor.Finding{doctor.Skipped(doctor.AccountSenders, "A server with hashedRecipients has no accounts.")}
	}
	var without []string
	var free, limited bool
	for _, v := range w.conf.VirtualServers() {
		anyAddress := !directory.LimitsSenders(v.Spec.GetSenderPolicy())
		free = free || anyAddress
		limited = limited || !anyAddress && !v.Spec.GetAuthentication().GetNoBasic()
	}
	if free && !limited {
		return []doctor.Finding{doctor.Skipped(doctor.AccountSenders, "With senderPolicy.anyAddress, an account needs no address of its own.")}
	}
	for _, a := range w.conf.Accounts() {
		byAddress := a.Spec.GetRecipient() == "" && strings.Contains(a.Name, "@")
		fetches := slices.ContainsFunc(w.conf.SMTPConnectors(), func(c directory.SMTPConnector) bool {
			return slices.Contains(c.Spec.GetTriggerAccounts(), a.Name)
		})
		if len(a.Spec.GetSendAs()) > 0 || a.Spec.GetDisabled() || byAddress || fetches {
			continue
		}
		if name := cmp.Or(a.Spec.GetRecipient(), a.Name); !w.hasRecipient(name) && !w.hasRecipient(strings.ToLower(name)) {
			without = append(without, a.Name)
		}
	}
	return doctor.JudgeAccountSenders(without)
}

// hasRecipient is also true if the catalog cannot tell, which other checks report.
func (w *world) hasRecipient(name string) bool {
	_, found, err := w.Stages.Catalog.RecipientByName(name)
	return found || err != nil
}

func (w *world) localSender(context.Context) []doctor.Finding {
	if r := w.Stages.LocalSenders.Replaced(); r != nil && time.Since(r.At) < replacedFor {
		listed := false
		for _, s := range w.self.Spec.GetLocalSenders() {
			listed = listed || s.GetUser() == r.User
		}
		return doctor.JudgeLocalSender(w.self.Name, r.User, r.Address.String(), listed)
	}
	return nil
}

func (w *world) clientLimits(context.Context) []doctor.Finding {
	return doctor.JudgeClientLimits(w.listeners())
}

func (w *world) rateLimits(context.Context) []doctor.Finding {
	var all []doctor.Offender
	for _, o := range w.Stages.Servers.Offenders() {
		all = append(all, doctor.Offender{VirtualServer: o.VirtualServer, Per: o.Per, Name: o.Name, Limit: o.Limit,
			Held: o.Action == vserver.RateHold, DryRun: o.Action == vserver.RateDryRun})
	}
	found := doctor.JudgeOffenders(all)
	limits := func(v directory.VirtualServer) bool { return len(v.Spec.GetRateLimits()) > 0 }
	if len(all) == 0 && slices.ContainsFunc(w.running(), limits) {
		found = w.forgotten(doctor.RateLimit, "", vserver.OffenderLasts)
	}
	if !slices.ContainsFunc(w.running(), directory.LimitsAccounts) {
		return append(found, doctor.Skipped(doctor.RateLimitGap, "No virtual server of the node has a rate limit for accounts."))
	}
	return append(found, w.configured()...)
}

func (w *world) passwords(ctx context.Context) []doctor.Finding {
	accounts := w.conf.Accounts()
	until := time.Now().Add(guessFor)
	guessed := false
	for _, i := range rand.Perm(len(accounts)) {
		a := accounts[i]
		keys := a.Spec.GetKeys().String()
		if tried, _ := w.hardPasswords.Load(a.Name); tried == keys || a.Spec.GetDisabled() {
			continue
		}
		if ctx.Err() != nil || time.Now().After(until) {
			return undecided([]string{doctor.WeakPassword}, "There was no time for all accounts. The next run goes on with the others.")
		}
		if guessed = directory.HasGuessablePassword(a); guessed {
			break
		}
		w.hardPasswords.Store(a.Name, keys)
	}
	return doctor.JudgePasswords(w.conf, guessed)
}

func (w *world) dkimKeys(context.Context) []doctor.Finding {
	return doctor.JudgeDKIMKeys(w.conf, w.self, time.Now())
}
