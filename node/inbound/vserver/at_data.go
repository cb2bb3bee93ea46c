package vserver

import (
	"errors"
	"fmt"
	"io"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// This file receives the content of a message, by DATA, BDAT or the mail API, and hands it to the Submitter, which
// stores it in the spool. A content step is work that needs the whole message, such as DMARC or a milter, and order.go
// chooses those steps. The engine is package smtpd, which speaks the protocol. A node is another server of this
// cluster.

// CheckData implements smtpd.DataChecker. It decides on the DATA command, before the client is asked for the content.
func (s *session) CheckData() error {
	r := s.rules()
	if err := s.order(r).data.decide(s, r); err != nil {
		return s.refuseMessage(err)
	}
	return nil
}

// Data receives the content of a message. If it returns nil, the client is told 250: the message is stored, waits in a
// node's batch for Commit, or was dropped on purpose.
func (s *session) Data(content io.Reader) error {
	if s.conn.TransferID() != "" {
		return s.receiveOnce(content)
	}
	err := s.receive(content)
	if err == nil {
		s.recordSender()
		s.recordSession()
	}
	return err
}

// receive judges the content and stores the message. Unless a content step needs the whole message, the content streams
// to the spool through a chain of readers.
func (s *session) receive(content io.Reader) error {
	if s.filter != nil {
		return s.receiveFiltered(content)
	}
	r := s.rules()
	if err := s.order(r).content.decide(s, r); err != nil {
		return s.refuseMessage(err)
	}
	s.oversize.grown = s.env.Scanned
	content = s.oversize.wrap(content, s.precheck)
	sub := s.newSubmission(r)

	steps := s.contentSteps(r)
	addsDomains := (r.oldDevices.GetSenderDomain() != "" || r.oldDevices.GetRecipientDomain() != "") && !s.client.isNode
	changesNames := r.displayNames.appliesTo(s.client, s.trusted) || s.usesPrimary
	// Size limits are for the octets that the client sends. If the message may grow below, they are counted here, and
	// only the engine enforces the limit.
	if addsDomains || s.completes || changesNames || len(steps) > 0 {
		sub.MaxSize = 0
		if !s.env.HasEntered() {
			content = countingReader{content, &s.env.SentSize}
		}
	}
	s.headerAllowances = 0
	if addsDomains {
		content = s.withDomains(content, r.oldDevices)
	}
	if s.completes {
		content = s.withCompleteAddresses(content)
	}
	content, err := s.readHeaderAhead(r, content, len(steps) > 0)
	if err != nil {
		return s.refuseMessage(err)
	}
	if len(steps) > 0 {
		return s.storeAfterSteps(steps, sub, content)
	}
	return s.store(sub, s.withDirectoryNames(r, content))
}

// readHeaderAhead does the work that needs the header but not the body, and returns a reader of the whole message.
// isHeld says that content steps will hold the header in memory later.
func (s *session) readHeaderAhead(r *rules, content io.Reader, isHeld bool) (_ io.Reader, err error) {
	judgesAuthors := s.judgesAuthors(r)
	removesResults := s.distrustsResults(r) && !s.authenticatesClient(r) // DKIM is verified before any change.
	if judgesAuthors || removesResults || isHeld {
		content = s.withHeaderMemory(content)
	}
	if judgesAuthors {
		if content, err = s.requireOwnAuthors(r, content); err != nil {
			return nil, bySetting("sendAs", err)
		}
	}
	if removesResults {
		return withoutForgedResults(content, r.senderAuth.authservID)
	}
	return content, nil
}

// newSubmission describes the open transaction for the Submitter, which adds the Received field and enforces the limits
// of hops and size.
func (s *session) newSubmission(r *rules) *mail.Submission {
	sub := &mail.Submission{
		Envelope: s.env,
		By:       r.fqdn,
		With:     s.protocolName,
		Cipher:   s.cipher,
		HostName: s.hostName,
		HopLimit: r.hopCount,
		MaxSize:  s.MaxMessageSize(),
		Complete: s.completesHeader,
		// Original removes fields such as Bcc. A content scanner, or a provider on a turned connection, brings other
		// people's mail, whose signatures may cover those fields.
		Original: s.completesHeader && !s.env.Scanned && !s.conn.Turned(),
	}
	if s.client.isNode {
		sub.HopLimit = directory.MaxHopCount
	}
	return sub
}

// storeAfterSteps reads the whole message, runs the content steps, and stores the result. If a step drops the message,
// it returns nil, so that the client is told 250.
func (s *session) storeAfterSteps(steps []contentStep, sub *mail.Submission, content io.Reader) error {
	d, err := s.runContentSteps(steps, sub, content)
	if errors.Is(err, errDiscarded) {
		s.acceptedOctets += s.env.Size
		return nil
	}
	if err != nil {
		return s.refuseMessage(err)
	}
	defer d.Close()
	return s.store(sub, d.Reader())
}

// store hands the final content to the Submitter, and counts the message if it is accepted.
func (s *session) store(sub *mail.Submission, content io.Reader) error {
	s.holdAboveRate()
	if err := s.submitRemaining(sub, content); err != nil {
		return s.refuseMessage(err)
	}
	s.settleRate(messageAccepted)
	s.countAllowances()
	s.acceptedOctets += s.env.Size
	return nil
}

// withDirectoryNames returns a reader of the content with primary addresses and display names in its header, where the
// settings ask for them.
func (s *session) withDirectoryNames(r *rules, content io.Reader) io.Reader {
	if s.usesPrimary {
		content = s.withPrimary(content)
	}
	if r.displayNames.appliesTo(s.client, s.trusted) {
		content = r.displayNames.forClient(s.client, s.trusted).resolveNames(content, s.displayNameOf)
	}
	return content
}

// refuseMessage logs and counts the refusal of the whole message, and returns it.
func (s *session) refuseMessage(err error) error {
	return s.v.refuse(s.log, "smtp_message_refused", submitDenial(err), zap.Stringer("sender", s.env.From),
		zap.Int("recipients", len(s.env.Recipients)))
}

// DataReply returns the reply to an accepted message. It has the wording of Exchange 2000, with the ID under which this
// node tracks the message.
func (s *session) DataReply() (smtp.EnhancedCode, string) {
	id := s.env.MessageID
	if id == "" {
		id = s.env.ID.String() + "@" + s.rules().fqdn
	}
	text := "<" + id + "> [InternalId=" + s.env.ID.String() + "] Queued mail for delivery"
	if s.priorityLowered {
		// The status 2.3.6 tells the client that its priority was changed, and the text begins with the new one (RFC 6710).
		return smtp.EnhancedCode{2, 3, 6}, fmt.Sprintf("%d is the new priority. %s", s.env.MTPriority, text)
	}
	return smtp.EnhancedCode{2, 6, 0}, text
}

// countingReader reads from r, and adds the number of octets to *n.
type countingReader struct {
	r io.Reader
	n *int64
}

// Read implements io.Reader.
func (c countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	*c.n += int64(n)
	return n, err
}

// WriteTo implements io.WriterTo, so that counting costs no copy.
func (c countingReader) WriteTo(w io.Writer) (int64, error) {
	n, err := io.Copy(w, c.r)
	*c.n += n
	return n, err
}
