package vserver

import (
	"cmp"
	"crypto/x509"
	"errors"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/header"
)

// errDiscarded ends a message whose client is told that it was accepted.
var errDiscarded = errors.New("discarded by a milter or a check")

// milterMail begins a transaction with the milters, if it has any. They hear of the connection
// only now: before STARTTLS and AUTH a node looks like anybody else, and it must never wait for one.
func (s *session) milterMail(r *rules) error {
	filters := s.v.deps.Milters.Of(r.guid)
	if len(filters) == 0 || s.client.isNode || s.filter != nil {
		s.closeMilters()
		return nil
	}
	if c := s.milterClient(r); s.milters == nil || !s.milters.Serves(filters, c) {
		s.closeMilters()
		s.milters = milter.NewSession(s.conn.Context(), filters, c)
	}
	s.env.ID = newID()
	opts := s.mail.options
	author := ""
	if opts.Auth != nil {
		author = *opts.Auth
	}
	return milterDenial(s.milters.Mail(s.env, opts.Size, author))
}

func (s *session) closeMilters() {
	if s.milters != nil {
		s.milters.Close()
		s.milters = nil
	}
}

func (s *session) milterClient(r *rules) milter.Client {
	name, err := s.client.host.name()
	state, _ := s.conn.TLSConnectionState()
	c := milter.Client{
		Name: name, NameUnsure: err != nil, Helo: s.conn.Hostname(),
		TLSVersion: state.Version, Cipher: state.CipherSuite, Host: r.fqdn, Daemon: r.milterDaemonName,
	}
	if s.certNames == nil {
		s.certNames = commonNames(state.PeerCertificates, s.v.deps.ClientRoots)
	}
	c.Subject, c.Issuer = s.certNames.subject, s.certNames.issuer
	remote, _ := netip.ParseAddrPort(s.conn.RemoteAddr().String()) // zero if it is no IP connection
	c.Address = netip.AddrPortFrom(s.client.ip, remote.Port())
	c.Local, _ = netip.ParseAddrPort(s.conn.LocalAddr().String())
	if s.client.account != "" {
		c.Mechanism = cmp.Or(s.conn.Mechanism(), "XCLIENT")
	}
	return c
}

// certificateNames is what a client's certificate proves; both names are empty if it proves nothing.
type certificateNames struct{ subject, issuer string }

// commonNames verifies a client's chain, which the handshake has not done. Filters grant rights by
// these names, and anybody can make a certificate with any name.
func commonNames(chain []*x509.Certificate, roots *x509.CertPool) *certificateNames {
	if len(chain) == 0 {
		return &certificateNames{}
	}
	opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, c := range chain[1:] {
		opts.Intermediates.AddCert(c)
	}
	if _, err := chain[0].Verify(opts); err != nil {
		return &certificateNames{}
	}
	return &certificateNames{chain[0].Subject.CommonName, chain[0].Issuer.CommonName}
}

func (s *session) milterRcpt(*rules) error {
	if s.milters == nil {
		return nil
	}
	return milterDenial(s.milters.Rcpt(s.rcpt.Recipient))
}

// tellMiltersOfRefusal lets the milters hear of a recipient that was refused before their turn.
func (s *session) tellMiltersOfRefusal(to mail.Address, refused error) {
	d, ok := errors.AsType[*denial](refused)
	if !ok || s.milters == nil {
		return
	}
	if d.reason == reasonMilter || d.reason == reasonMilterDown {
		return
	}
	code := d.EnhancedCode
	s.milters.Refused(to, mail.Status{Class: uint16(code[0]), Subject: uint16(code[1]), Detail: uint16(code[2])}, d.Message)
}

// milterContent is the last step. Milters may sign, so all our changes come before them.
func (s *session) milterContent(sub *mail.Submission, d *draft.Draft) (err error) {
	r := s.rules()
	s.removedByMilters, err = s.v.deps.runMilters(s.milters, sub, d, func(a mail.Address) error { return s.vetAddedRecipient(r, a) })
	return err
}

// runMilters shows the milters a message, makes their changes, and returns the recipients that they have removed.
func (deps *Deps) runMilters(milters *milter.Session, sub *mail.Submission, d *draft.Draft, mayAdd func(mail.Address) error) ([]mail.Recipient, error) {
	e := sub.Envelope
	sub.ID = e.ID
	completeHeader(sub, d)
	m := &milter.Message{
		From: e.From, Recipients: e.Recipients, Draft: d, Above: sub.Above, Binary: e.Body == mail.BodyBinaryMIME, Folder: deps.Data, Check: mayAdd,
	}
	v := milters.Content(m)
	if v.Refusal != nil {
		return nil, milterDenial(v.Refusal)
	}
	e.Origin, e.Size, e.MessageID = cmp.Or(e.Origin, e.ID), d.Size(), messageIDOf(d.Header)
	if v.Discard != "" {
		if err := deps.NoteDiscarded(e, e.Recipients, v.Discard, nil); err != nil {
			return nil, denyEventsNotStored(err)
		}
		deps.Discarded(e, e.Recipients, v.Discard)
		return nil, errDiscarded
	}
	removed := removedRecipients(e.Recipients, m.Recipients)
	e.From, e.Recipients, sub.Above = m.From, m.Recipients, m.Above
	if e.Quarantine != "" && v.Quarantine != "" {
		e.Quarantine += "; " // who thaws it has to know of both
	}
	e.Quarantine += v.Quarantine
	return removed, nil
}

func (s *session) submitRemaining(sub *mail.Submission, content io.Reader) error {
	if len(s.removedByMilters) == 0 {
		return s.submit(sub, content)
	}
	return s.v.deps.submitWithRemovalEvents(s.removedByMilters, sub, func() error { return s.submit(sub, content) })
}

// submitWithRemovalEvents submits a message, with the events about recipients that milters have removed in the same batch.
func (deps *Deps) submitWithRemovalEvents(removed []mail.Recipient, sub *mail.Submission, submit func() error) error {
	const why = "removed by a milter"
	err := deps.NoteDiscarded(sub.Envelope, removed, why, func(notes []mail.SpoolNote) error {
		sub.Notes = notes
		return submit()
	})
	if err == nil {
		deps.Discarded(sub.Envelope, removed, why)
	}
	return err
}

// denyEventsNotStored defers a message that would be discarded without its events.
func denyEventsNotStored(err error) error {
	d := deny(reasonContent, 451, mail.Status{Class: 4, Subject: 3}, "Message could not be stored, try again later")
	d.cause = err
	return d
}

// completeHeader adds and removes the fields that acceptance would.
func completeHeader(sub *mail.Submission, d *draft.Draft) {
	if sub.Original {
		d.Header = slices.DeleteFunc(d.Header, func(f header.RawField) bool {
			return f.Is("Bcc") || f.Is("Resent-Bcc") || f.Is("Return-Path") || f.Is("Content-Length")
		})
	}
	add := func(name, value string) {
		if sub.Complete && d.Header.Values(name) == nil {
			d.Header = append(d.Header, header.RawField(name+": "+value+"\r\n"))
		}
	}
	add("Message-ID", "<"+sub.ID.String()+"@"+strings.ToLower(sub.By)+">")
	add("Date", time.Now().UTC().Format(time.RFC1123Z))
	if sub.Original && !sub.Envelope.Null() {
		add("From", "<"+sub.Envelope.From.String()+">")
	}
}

// removedRecipients are the recipients of before that after lacks.
func removedRecipients(before, after []mail.Recipient) []mail.Recipient {
	kept := make(map[mail.Address]bool, len(after))
	for _, r := range after {
		kept[r.Address] = true
	}
	return slices.DeleteFunc(slices.Clone(before), func(r mail.Recipient) bool { return kept[r.Address] })
}

// vetAddedRecipient refuses a recipient of ours who does not exist. A milter may relay, as a node may.
func (s *session) vetAddedRecipient(r *rules, a mail.Address) error {
	if d, ok := errors.AsType[*denial](r.accept(s.v.deps.Directory, client{isNode: true}, a)); ok && d.reason == reasonUnknown {
		return errors.New(d.Message)
	}
	return nil
}

func milterDenial(r *milter.Refusal) error {
	if r == nil {
		return nil
	}
	d := deny(reasonMilter, r.Reply.Code, r.Reply.Status, "%s", strings.Join(r.Reply.Lines, "\n"))
	d.milter = r.Milter
	d.setting = "milters[" + r.Milter + "]"
	if r.Cause != nil {
		d.reason, d.cause = reasonMilterDown, r.Cause
	}
	return d
}

// withMilters adds the filters that fail to the status of a virtual server that listens.
func (st Status) withMilters(set *milter.Set) Status {
	reasons, since := set.Faults(st.Name)
	if len(reasons) == 0 || st.State != StateRunning && st.State != StateDegraded {
		return st
	}
	if st.Reason != "" {
		reasons = slices.Insert(reasons, 0, st.Reason)
	}
	st.State, st.Reason, st.Since = StateDegraded, strings.Join(reasons, "; "), since
	return st
}
