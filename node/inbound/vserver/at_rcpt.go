package vserver

import (
	"errors"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

// rcptCommand is the RCPT command that the entries of rcptOrder are deciding on.
type rcptCommand struct {
	mail.Recipient
	// expected is the address that will get the mail after the rewrite rules.
	expected mail.Address
	// conf is read once, so that the entries agree on whether the domain is ours.
	conf *directory.Configuration
}

// Rcpt adds a recipient to the transaction.
func (s *session) Rcpt(to string, opts *smtp.RcptOptions) error {
	r := s.rules()
	if err := s.readRecipient(to, opts); err != nil {
		return s.v.refuse(s.log, "smtp_recipient_refused", err, zap.String("recipient", to))
	}
	err := s.order(r).rcpt.decide(s, r)
	decided := s.rcpt
	s.rcpt = rcptCommand{} // an idle connection must not keep an old configuration in memory
	if err != nil {
		s.tellMiltersOfRefusal(decided.Address, err)
		s.v.refuse(s.log, "smtp_recipient_refused", err, zap.Stringer("sender", s.env.From), zap.Stringer("recipient", decided.Address))
		s.tarpit(r, err)
		return err
	}
	s.env.Recipients = append(s.env.Recipients, decided.Recipient)
	s.oversize.recipients = append(s.oversize.recipients, decided.expected)
	return nil
}

func (s *session) readRecipient(to string, opts *smtp.RcptOptions) error {
	a, err := parseRecipient(to)
	if err != nil {
		return denyBadAddress(mail.StatusBadSyntax)
	}
	conf := s.v.deps.Directory.Config()
	recipient := mail.Recipient{Address: a, Notify: notifyFlags(opts.Notify), OriginalTo: s.conn.OriginalTo()}
	if s.isOwnLiteral(a.Domain) {
		recipient.Address.Domain = conf.FirstDomain()
		recipient.Original = mail.OriginalRecipient("rfc822", to)
	}
	if given := s.conn.OriginalRecipient(); given != "" {
		recipient.Original = given
	}
	s.rcpt = rcptCommand{Recipient: recipient, expected: recipient.Address, conf: conf}
	return nil
}

// serveOnlyRelayClients refuses a recipient, even one of ours, to a client that an inside relay does not
// work for. A printer would delete its scan after a 250, and the provider would then refuse the sender.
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
	return denyRelay(s.rcpt.Address)
}

func (s *session) filterRecipient(r *rules) error {
	return r.filterRecipient(s.v.deps.Directory, s.client, s.rcpt.Address)
}

func (s *session) controlRelay(r *rules) error {
	return r.controlRelay(s.v.deps.Directory, s.rcpt.conf, s.client, s.rcpt.Address)
}

// requireKnownRecipient refuses an address of ours that nobody has. If the rewrite rules replace the
// address, it judges the new one instead.
func (s *session) requireKnownRecipient(r *rules) error {
	dir, conf, named := s.v.deps.Directory, s.rcpt.conf, s.rcpt.Address
	err := r.requireKnown(dir, conf, s.client, named)
	set := s.arrivalRules(conf)
	if set == nil || err != nil && !deniedFor(err, reasonUnknown) {
		return err
	}
	s.rcpt.expected = set.Apply(rewrite.Arrival, s.beforeContent(conf, s.env, named)).Recipients[0]
	if s.rcpt.expected == named {
		return err
	}
	err = r.accept(dir, s.client, s.rcpt.expected)
	if deniedFor(err, reasonRelay) {
		return nil // the rules have judged the right to relay: an address that they spell out is like an alias
	}
	return err
}

func (s *session) refuseSenderRouting(r *rules) error {
	return r.controlSenderRouting(s.v.deps.Directory, s.client, s.rcpt.Address)
}

// refuseListedClient refuses a recipient to a client that is on a block list. The postmaster is
// there to hear of mistakes (RFC 5321 section 4.5.1).
func (s *session) refuseListedClient(r *rules) error {
	if s.listSearch == nil || isPostmaster(s.rcpt.Address) {
		return nil
	}
	if exempt, err := r.blockLists.exemptRecipients.covers(s.v.deps.Directory, s.rcpt.Address); err != nil {
		return denyDirectoryDown(err)
	} else if exempt {
		return nil
	}
	hit, dry := s.listSearch.wait()
	if !s.dryListsLogged {
		s.dryListsLogged = true
		for _, l := range dry {
			s.v.metrics.refused.WithLabelValues(s.v.name, reasonBlockListDry).Inc()
			s.log.Info("block_list_would_refuse", zap.String("zone", l.zone))
		}
	}
	if hit == nil {
		hit = s.v.supposed.blockingList(r.blockLists.lists)
	}
	if hit == nil {
		return nil
	}
	return denyBlockListed(hit.replyFor(s.client.ip))
}

// precheckRecipient refuses a recipient whose mail could only be returned: the client tells its
// sender, and nobody's forged sender gets a report. A node before has asked already;
// what has come so far is not refused for what has changed since.
func (s *session) precheckRecipient(r *rules) error {
	if s.precheck == nil {
		return nil
	}
	o := s.precheck.Recipient(s.rcpt.expected)
	if o == nil || o.Result != mail.Failed || o.Status == mail.StatusUnknownUser && r.recipient.acceptUnknown {
		return nil
	}
	return denyByPrecheck(*o)
}

func (s *session) checkRecipient(*rules) error {
	if s.rcpt.Address.Domain == "" { // the postmaster is there to hear of mistakes
		return nil
	}
	return s.checkRun.runStage(stageRcpt, s.rcpt.Address)
}

func (s *session) limitRecipientRate(r *rules) error {
	return s.reserveRate(r, len(s.env.Recipients)+1)
}

// tarpit holds back the answer to a guess.
func (s *session) tarpit(r *rules, err error) {
	if r.recipient.tarpit <= 0 || !s.client.isStranger() || s.trusted {
		return
	}
	if d, ok := errors.AsType[*denial](err); ok && d.Code/100 == 5 {
		pace.Sleep(s.conn.Context(), r.recipient.tarpit)
	}
}
