package health

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// A deferral may be the problem of one message, so no single one counts against a host. If it came before the content, a probe
// with a recipient that the host has accepted decides. After the content only further messages can tell.

// These are times in ms.
const (
	// After two messages, or after more, a host outside the cluster has so long to accept another message or a retry.
	graceAfterTwo, graceAfterMore = 6 * second, 2 * second
	// failoverWithin shortens that grace, counted from the first message.
	failoverWithin = 9 * second
	// probeGap is the least time between the probes that deferrals ask for. It grows while they pass.
	probeGap = 4 * second
)

// manyDomains are not all mistyped or broken at once.
const manyDomains = 3

// Deferral is a new message that the host has not accepted. The retry of a deferred message is none.
type Deferral struct {
	Message  mail.ID
	From, To mail.Address
	Reason   string
	Kind     Kind
	// Late says that a probe cannot repeat it, because it came after the content or from a node.
	Late bool
	// OfMailbox says that a late reply may concern this recipient alone, as with LMTP.
	OfMailbox bool
}

// deferrals are those since the host last accepted or judged a message.
type deferrals struct {
	latest     Deferral
	domains    []string // one of each message, up to manyDomains
	messages   int
	passed     int // probes that have found nothing
	wantsProbe bool
	// verdictAt is when late deferrals degrade the link, or 0. That waits for the mail that is under way then, until waitsUntil.
	verdictAt, waitsUntil int64
	firstAt               int64
}

func sameDomain(a, b mail.Address) bool {
	return a.Domain == b.Domain || mail.DomainKey(a.Domain) == mail.DomainKey(b.Domain)
}

// Deferred records a deferral.
func (j *Judge) Deferred(d Deferral, now int64) {
	if j.verdict.Cause == mail.OnTrial && !d.Late {
		j.clear(now) // a probe can decide now
	}
	last := j.latest
	j.firstAt = cmp.Or(j.firstAt, now)
	j.latest, j.recipient, j.movedAt = d, d.To, now
	if !j.hasWitness() { // otherwise one bad sender would fail all probes
		j.from = d.From
	}
	if j.messages == 0 || d.Message != last.Message {
		j.messages++
		if domain := mail.DomainKey(d.To.Domain); len(j.domains) < manyDomains && !slices.Contains(j.domains, domain) {
			j.domains = append(j.domains, domain)
		}
	}
	related := d.Message == last.Message || d.OfMailbox && d.To.Key() == last.To.Key()
	switch {
	case !d.Late:
		j.probeAfterDeferral(now)
	case j.verdict.Cause == mail.OnTrial:
		j.blameDeferrals(now)
	case !last.Late || related:
	case j.Outside && !j.Avoided():
		j.startGrace(now)
	default:
		j.blameDeferrals(now)
	}
}

func (j *Judge) probeAfterDeferral(now int64) {
	if j.latest.Kind == OfAddress && !j.knowsGoodAddress() {
		return
	}
	wait := lookAfterDeferral
	if len(j.domains) == 1 {
		wait = max(wait, j.LeastPause)
	}
	j.wantsProbe = true
	j.look(max(now+wait, j.tookAt+second+1, j.triedAt+max(probeGap<<min(j.passed/2, 4), j.LeastPause)))
}

// knowsGoodAddress reports whether a probe offers an address that a healthy host would not defer.
func (j *Judge) knowsGoodAddress() bool {
	return len(j.domains) == manyDomains || j.hasWitnessBesides(j.recipient) || j.hasWitness() && j.messages >= manyDomains
}

// hasWitnessBesides reports whether the host has accepted a recipient in another domain than that of an address.
func (j *Judge) hasWitnessBesides(a mail.Address) bool {
	return slices.ContainsFunc(j.witnesses[:], func(w mail.Address) bool { return w.Domain != "" && !sameDomain(w, a) })
}

func (j *Judge) startGrace(now int64) {
	if j.verdictAt != 0 {
		j.verdictAt = min(j.verdictAt, now+graceAfterMore)
		return
	}
	j.verdictAt = max(min(now+graceAfterTwo, j.firstAt+failoverWithin), now+graceAfterMore)
}

// endGrace degrades the link, unless a message that began within the grace may still be accepted.
func (j *Judge) endGrace(busySince, now int64) {
	patience := mail.HostPatience.Milliseconds()
	j.waitsUntil = cmp.Or(j.waitsUntil, now+patience)
	if busySince != 0 && busySince < j.waitsUntil-patience && now < j.waitsUntil {
		j.verdictAt = now + lookAfterDeferral
		return
	}
	j.blameDeferrals(now)
}

func (j *Judge) blameDeferrals(now int64) {
	j.degrade(Fault{Verdict{mail.Deferring, j.latest.Reason}, j.latest.Kind}, true, now)
}

// Crowded takes the place of [Judge.Tried] for a probe that got no connection beside those of mail, as at a host with a limit for each
// client. That says nothing about the host, so deferrals in several domains count as if no probe could repeat them.
func (j *Judge) Crowded(now int64) {
	j.Tried(nil, mail.Line{}, now)
	if j.verdict.Cause == mail.Sound && len(j.domains) == manyDomains {
		j.startGrace(now)
	}
}
