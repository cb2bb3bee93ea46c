package vserver

import (
	"errors"
	"strings"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

// This file answers the RCPT command. Each method whose only parameter is a *rules is an entry of rcptOrder in
// order.go. It returns nil to pass the recipient on to the next entry, or the refusal.
//
// A stranger is a client that is neither signed in as a user nor a node of this cluster. A trusted client may relay
// because of its address or host name. A turned connection is one that this node opened to fetch mail from a provider
// (ATRN). "Our" domains are those of the organisation.

// rcptCommand is the RCPT command that the entries of rcptOrder are deciding on.
type rcptCommand struct {
	mail.Recipient
	// expected is the address that will get the mail after the rewrite rules.
	expected mail.Address
	// conf is read once, so that the entries agree on whether the domain is ours.
	conf *directory.Configuration
}

// Rcpt adds a recipient to the transaction if all entries of rcptOrder pass. Otherwise it tells the milters, logs the
// refusal, and delays the reply if a tarpit is set.
func (s *session) Rcpt(to string, opts *smtp.RcptOptions) error {
	r := s.rules()
	if err := s.readRecipient(to, opts); err != nil {
		return s.v.refuse(s.log, "smtp_recipient_refused", err, zap.String("recipient", to))
	}
	err := s.order(r).rcpt.decide(s, r)
	decided := s.rcpt
	s.rcpt = rcptCommand{} // An idle connection must not keep an old configuration in memory.
	if err != nil {
		reply := s.v.deferUnknown(err)
		s.tellMiltersOfRefusal(decided.Address, reply)
		s.v.refuse(s.log, "smtp_recipient_refused", reply, zap.Stringer("sender", s.env.From), zap.Stringer("recipient", decided.Address))
		s.tarpit(r, err) // The deferral tells a client that guesses addresses as much as the refusal would.
		return reply
	}
	s.env.Recipients = append(s.env.Recipients, decided.Recipient)
	s.oversize.recipients = append(s.oversize.recipients, decided.expected)
	s.noteRecipient(to, decided)
	return nil
}

// readRecipient parses the command into s.rcpt. A recipient at this server's own address literal, such as
// user@[192.0.2.1], moves to our first domain. The setting completeAddresses does the same for user@localhost. A relay
// has no such domain, so there only postmaster is ours, and is left without a domain.
func (s *session) readRecipient(to string, opts *smtp.RcptOptions) error {
	a, err := parseRecipient(to)
	if err != nil {
		return denyBadAddress(mail.StatusBadSyntax)
	}
	conf := s.v.deps.Directory.Config()
	recipient := mail.Recipient{Address: a, Notify: notifyFlags(opts.Notify), OriginalTo: s.conn.OriginalTo()}
	hasHome := conf.FirstDomain() != "" || isPostmaster(a) && conf.Organization().Spec.GetPostmaster() != ""
	if hasHome && s.isOwnLiteral(a.Domain) {
		recipient.Address.Domain = conf.FirstDomain()
		recipient.Original = mail.OriginalRecipient("rfc822", to)
	}
	if s.completes {
		if complete := conf.HostRecipient(s.serverName(conf), a, s.v.deps.Directory.Lookup); complete != a {
			recipient.Address = complete
			recipient.Original = a.Original()
		}
	}
	if given := s.conn.OriginalRecipient(); given != "" {
		recipient.Original = given
	}
	s.rcpt = rcptCommand{Recipient: recipient, expected: recipient.Address, conf: conf}
	return nil
}

// serveOnlyRelayClients applies relay.only: a stranger that may not relay is refused for recipients in our own domains
// too. The setting is for a relay that passes all mail on to a provider. Without it, an unlisted printer would get a 250
// and delete its scan, and the scan would be lost if the provider then refused the printer's sender address.
func (s *session) serveOnlyRelayClients(r *rules) error {
	if !r.relay.onlyRelayClients || !s.client.isStranger() || s.conn.Turned() {
		return nil
	}
	switch allowed, unsure := r.relay.allows(s.client, s.rcpt.Address.Domain); {
	case allowed:
		return nil
	case unsure != nil:
		return denyNameLookupFailed(451, unsure)
	}
	return denyRelayFor(s.client, s.rcpt.Address)
}

// filterRecipient refuses a stranger's mail for the addresses in recipientFilter.refused.
func (s *session) filterRecipient(r *rules) error {
	return r.filterRecipient(s.v.deps.Directory, s.client, s.rcpt.Address)
}

// controlRelay refuses a recipient outside the organisation unless the client may relay.
func (s *session) controlRelay(r *rules) error {
	return r.controlRelay(s.v.deps.Directory, s.rcpt.conf, s.client, s.rcpt.Address)
}

// requireKnownRecipient refuses an address in our domains that no recipient has, unless the domain is shared or
// recipientFilter.acceptUnknown is set. If rewrite rules will replace the address, it records the new address in
// s.rcpt.expected and judges that one instead.
func (s *session) requireKnownRecipient(r *rules) error {
	dir := s.v.deps.Directory
	conf := s.rcpt.conf
	given := s.rcpt.Address
	err := r.requireKnown(dir, conf, s.client, given)
	rewrites := s.arrivalRules(conf)
	lookupFailed := err != nil && !deniedFor(err, reasonUnknown)
	if rewrites == nil || lookupFailed {
		return err
	}

	s.rcpt.expected = rewrites.Apply(rewrite.Arrival, s.beforeContent(conf, s.env, given)).Recipients[0]
	if s.rcpt.expected == given {
		return err
	}
	err = r.accept(dir, s.client, s.rcpt.expected)
	if deniedFor(err, reasonRelay) {
		// Apply derives an outside address from the client's only if the client may relay to it (see [Rewritable]).
		// An address that a rule spells out is like an alias, and needs no such right.
		return nil
	}
	return s.rcpt.withGivenAddress(err)
}

// withGivenAddress makes a refusal name the address that the client wrote, because the result of a rewrite rule may be
// private.
func (c *rcptCommand) withGivenAddress(err error) error {
	if d, ok := errors.AsType[*denial](err); ok && c.expected != c.Address {
		d.Message = strings.ReplaceAll(d.Message, c.expected.String(), c.Address.String())
	}
	return err
}

// refuseSenderRouting refuses addresses such as user%other.example@ours.example, unless the client may relay.
func (s *session) refuseSenderRouting(r *rules) error {
	return r.controlSenderRouting(s.v.deps.Directory, s.client, s.rcpt.Address)
}

// refuseListedClient waits for the DNS block lists, and refuses the recipient if the client is on one. The postmaster
// (RFC 5321 section 4.5.1) and the exempt recipients stay reachable, so that a client can report a wrong listing.
func (s *session) refuseListedClient(r *rules) error {
	if s.listSearch == nil || isPostmaster(s.rcpt.Address) {
		return nil
	}
	exempt, err := r.blockLists.exemptRecipients.covers(s.v.deps.Directory, s.rcpt.Address)
	if err != nil {
		return denyDirectoryDown(err)
	}
	if exempt {
		return nil
	}
	hit, dryRunHits := s.listSearch.wait()
	s.logDryRunLists(dryRunHits)
	if hit == nil {
		// For `route explain`, which asks no DNS, a listing may be supposed. A real client gets nil here.
		hit = s.v.supposed.blockingList(r.blockLists.lists)
	}
	if hit == nil {
		return nil
	}
	return denyBlockListed(hit.replyFor(s.client.ip), hit.zone)
}

// logDryRunLists logs and counts the block lists that would have refused the client but for dryRun, once for each
// transaction.
func (s *session) logDryRunLists(lists []*blockList) {
	if s.dryListsLogged {
		return
	}
	s.dryListsLogged = true
	for _, l := range lists {
		s.v.metrics.refused.WithLabelValues(s.v.name, reasonBlockListDry).Inc()
		s.log.Info("block_list_would_refuse", zap.String("zone", l.zone))
	}
}

// precheckRecipient refuses a recipient whose mail could only bounce, as with a full mailbox or a missing route. The
// client then tells its own sender, and no bounce goes to a forged address. Mail from another node has no precheck,
// because it had one where it entered. There is also no precheck if rewrite rules may still change the sender.
func (s *session) precheckRecipient(r *rules) error {
	if s.precheck == nil {
		return nil
	}
	outcome := s.precheck.Recipient(s.rcpt.expected)
	if outcome == nil || outcome.Result != mail.Failed {
		return nil
	}
	if outcome.Status == mail.StatusUnknownUser && r.recipient.acceptUnknown {
		return nil
	}
	return s.rcpt.withGivenAddress(denyByPrecheck(*outcome))
}

// checkRecipient runs the entries of the setting checks that belong to the RCPT stage. The postmaster without a domain
// is exempt, so that a client can always report a mistake.
func (s *session) checkRecipient(*rules) error {
	if s.rcpt.Address.Domain == "" {
		return nil
	}
	return s.checkRun.runStage(stageRcpt, s.rcpt.Address)
}

// limitRecipientRate reserves room under the rate limits for one more recipient.
func (s *session) limitRecipientRate(r *rules) error {
	return s.reserveRate(r, len(s.env.Recipients)+1)
}

// tarpit delays a permanent refusal to an untrusted stranger by recipientFilter.tarpit, which makes it slow to guess
// addresses.
func (s *session) tarpit(r *rules, err error) {
	if r.recipient.tarpit <= 0 || !s.client.isStranger() || s.trusted {
		return
	}
	if d, ok := errors.AsType[*denial](err); ok && d.Code/100 == 5 {
		pace.Sleep(s.conn.Context(), r.recipient.tarpit)
	}
}
