package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/store/directory"
)

// SendTest queues a message with a fixed text from the postmaster, and returns its ID. The message takes the way of mail from
// sendmail, so that the rules and filters of real mail apply to it.
func (p *Pipeline) SendTest(ctx context.Context, to mail.Address) (mail.ID, error) {
	if err := p.catchUp.await(ctx); err != nil {
		return mail.ID{}, errors.New("the node is still fetching its configuration")
	}
	host := p.Self.Spec.GetFqdn()
	e, text, err := p.testMessage(mail.Address{}, to, "from the web console of "+host)
	switch {
	case err != nil:
		return mail.ID{}, err
	case p.pressed() == pressure.High:
		return mail.ID{}, errors.New("the node is short of resources and accepts no mail")
	}
	err = p.submitNew(ctx, &mail.Submission{Envelope: e, By: host, Complete: true}, strings.NewReader(text))
	if err == nil && e.Origin.IsZero() {
		err = errors.New("a mail filter has discarded the message")
	}
	return e.Origin, err
}

// testMessage writes a test message without Date and Message-ID. An empty sender stands for the postmaster, and how ends the text.
func (p *Pipeline) testMessage(from, to mail.Address, how string) (e *mail.Envelope, text string, err error) {
	if from.IsZero() {
		conf := p.Catalog.Config()
		// A relay shares all its domains, and so has no postmaster unless one is set. Its provider has that mailbox.
		from, err = mail.ParseAddress(directory.Postmaster(conf.Organization().Spec, cmp.Or(conf.FirstDomain(), cmp.Or(conf.Domains()...))))
		if err != nil {
			return nil, "", errors.New("the message has no sender; set postmaster in the Organization")
		}
	}
	text = fmt.Sprintf("From: <%s>\r\nTo: <%s>\r\nSubject: Test message from Postroad\r\nAuto-Submitted: auto-generated\r\n\r\n"+
		"An administrator has sent this test message %s.\r\n", from, to, how)
	return &mail.Envelope{From: from, Recipients: []mail.Recipient{{Address: to}}, Local: true,
		UTF8: strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })}, text, nil
}
