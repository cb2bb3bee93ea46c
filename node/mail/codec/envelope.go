package codec

import (
	"fmt"
	"math"
	"time"

	"github.com/postroad/postroad/node/mail"
	spoolv1 "github.com/postroad/postroad/proto/postroad/spool/v1"
)

// EncodeEnvelope is the spool's form of an envelope. Times keep microseconds.
func EncodeEnvelope(e *mail.Envelope) []byte {
	p := &spoolv1.Envelope{
		Id:             id16(e.ID),
		Origin:         id16(e.Origin),
		MessageId:      text(e.MessageID),
		ReceivedUnixUs: micros(e.Received),
		CreatedUnixUs:  micros(e.Created),
		Size:           e.Size,
		FromLocal:      text(e.From.Local),
		FromDomain:     text(e.From.Domain),
		Body:           uint32(e.Body),
		LongLines:      e.LongLines,
		Utf8:           e.UTF8,
		Return:         text(e.Return),
		EnvelopeId:     text(e.EnvelopeID),
		Priority:       clamp(e.Priority),
		System:         e.System,
		ClientHost:     text(e.ClientHost),
		ClientName:     text(e.ClientName),
		Account:        text(e.Account),
		FromNode:       id16(e.FromNode),
		Hops:           uint32(max(e.Hops, 0)),
		Returns:        uint32(max(e.Returns, 0)),
		Visited:        list16(e.Visited),
		Connector:      id16(e.Connector),

		RequireTls:      e.RequireTLS,
		MtPriority:      int32(min(max(e.MTPriority, mail.MinMTPriority), mail.MaxMTPriority)),
		DeliverByUnixMs: mail.Millis(e.DeliverBy.Deadline),
		DeliverByReturn: e.DeliverBy.Return,
		DeliverByTrace:  e.DeliverBy.Trace,
		HoldUntilUnixMs: mail.Millis(e.HoldUntil),
		HoldForS:        int64(e.HoldFor / time.Second),
		VirtualServer:   id16(e.VirtualServer),
		Notified:        e.Notified,

		Local:        e.Local,
		SentSize:     e.SentSize,
		Resolved:     e.Resolved,
		Filtered:     e.Filtered,
		Redirected:   e.Redirected,
		Derived:      e.Derived,
		ThawedOn:     list16(e.ThawedOn),
		Screened:     e.Screened,
		AuthorLocal:  text(e.Author.Local),
		AuthorDomain: text(e.Author.Domain),

		ReportsToLocal:  text(e.ReportsTo.Local),
		ReportsToDomain: text(e.ReportsTo.Domain),
		RewriteTrail:    []byte(e.RewriteTrail),
		Metadata:        text(string(e.Metadata)),
		Given:           text(string(e.Given)),
		Required:        text(string(e.Required)),
		Passed:          text(string(e.Passed)),

		Trusted:            e.Trusted,
		Scanned:            e.Scanned,
		EntryVirtualServer: id16(e.Entry.VirtualServer),
		EntryClient:        text(e.Entry.Client),
		Authentication:     text(e.Authentication),
		Quarantine:         text(e.Quarantine),
		BodyHash:           e.BodyHash,
		TakenOver:          e.TakenOver,
		Inherited:          wireProgress(e.Inherited),
		Delayed:            wireDelayed(e.Delayed),

		BeforeScannerVirtualServer: id16(e.BeforeScanner.VirtualServer),
		BeforeScannerClient:        text(e.BeforeScanner.Client),
		BeforeScannerAuthenticated: e.BeforeScanner.Authenticated,
	}
	rcpts := make([]spoolv1.Recipient, len(e.Recipients))
	p.Recipients = make([]*spoolv1.Recipient, len(rcpts))
	for i := range e.Recipients {
		r := &e.Recipients[i]
		rcpts[i].Local, rcpts[i].Domain = text(r.Address.Local), text(r.Address.Domain)
		rcpts[i].Original = text(r.Original)
		rcpts[i].Notify = uint32(r.Notify)
		rcpts[i].OriginalToLocal = text(r.OriginalTo.Local)
		rcpts[i].OriginalToDomain = text(r.OriginalTo.Domain)
		p.Recipients[i] = &rcpts[i]
	}
	return marshal(p)
}

// DecodeEnvelope reads what EncodeEnvelope writes; times come back in UTC.
func DecodeEnvelope(b []byte) (*mail.Envelope, error) {
	var p spoolv1.Envelope
	if err := unmarshal(b, &p); err != nil {
		return nil, fmt.Errorf("envelope: %w", err)
	}
	e, err := envelope(&p)
	if err != nil {
		return nil, fmt.Errorf("envelope: %w", err)
	}
	return e, nil
}

// beforeScanner has the fields of a [mail.FirstArrival], which a stored envelope and a passport share.
type beforeScanner interface {
	GetBeforeScannerVirtualServer() []byte
	GetBeforeScannerClient() string
	GetBeforeScannerAuthenticated() bool
}

func firstArrival(m beforeScanner) (mail.FirstArrival, error) {
	virtualServer, err := parse16[mail.GUID]("before_scanner_virtual_server", m.GetBeforeScannerVirtualServer())
	source := mail.Source{VirtualServer: virtualServer, Client: m.GetBeforeScannerClient()}
	return mail.FirstArrival{Source: source, Authenticated: m.GetBeforeScannerAuthenticated()}, err
}

func envelope(p *spoolv1.Envelope) (*mail.Envelope, error) {
	err := checkRanges(p)
	if err != nil {
		return nil, err
	}
	e := plainFields(p)
	if e.HoldFor, err = interval("hold_for_s", p.GetHoldForS()); err != nil {
		return nil, err
	}
	if e.ID, err = parse16[mail.ID]("id", p.GetId()); err != nil {
		return nil, err
	}
	if e.Origin, err = parse16[mail.ID]("origin", p.GetOrigin()); err != nil {
		return nil, err
	}
	if e.Priority, err = priority(p.GetPriority()); err != nil {
		return nil, err
	}
	if e.FromNode, err = parse16[mail.GUID]("from_node", p.GetFromNode()); err != nil {
		return nil, err
	}
	if e.VirtualServer, err = parse16[mail.GUID]("virtual_server", p.GetVirtualServer()); err != nil {
		return nil, err
	}
	if e.Entry.VirtualServer, err = parse16[mail.GUID]("entry_virtual_server", p.GetEntryVirtualServer()); err != nil {
		return nil, err
	}
	if e.BeforeScanner, err = firstArrival(p); err != nil {
		return nil, err
	}
	e.BodyHash = append(e.BodyHash, p.GetBodyHash()...)
	if e.Visited, err = parseList16[mail.GUID]("visited", p.GetVisited()); err != nil {
		return nil, err
	}
	if e.Connector, err = parse16[mail.GUID]("connector", p.GetConnector()); err != nil {
		return nil, err
	}
	if e.ThawedOn, err = parseList16[mail.GUID]("thawed_on", p.GetThawedOn()); err != nil {
		return nil, err
	}
	if e.Inherited, err = progress(p.GetInherited()); err != nil {
		return nil, err
	}
	if e.Delayed, err = delayed(p.GetDelayed()); err != nil {
		return nil, err
	}
	e.Recipients, err = recipients(p.GetRecipients())
	return e, err
}

// checkRanges refuses numbers that plainFields would convert to nonsense.
func checkRanges(p *spoolv1.Envelope) error {
	if n := p.GetMtPriority(); n < int32(mail.MinMTPriority) || n > int32(mail.MaxMTPriority) {
		return corrupt("mt_priority", fmt.Sprintf("%d is not within -9 and 9", n))
	}
	if p.GetBody() > uint32(mail.BodyBinaryMIME) {
		return corrupt("body", fmt.Sprintf("%d is no body type", p.GetBody()))
	}
	if p.GetSize() < 0 {
		return corrupt("size", "is negative")
	}
	if p.GetHops() > math.MaxInt32 {
		return corrupt("hops", "is out of range")
	}
	return nil
}

// plainFields is an envelope with the fields that need no parsing.
func plainFields(p *spoolv1.Envelope) *mail.Envelope {
	return &mail.Envelope{
		MessageID:  p.GetMessageId(),
		Received:   fromMicros(p.GetReceivedUnixUs()),
		Created:    fromMicros(p.GetCreatedUnixUs()),
		Size:       p.GetSize(),
		From:       mail.Address{Local: p.GetFromLocal(), Domain: p.GetFromDomain()},
		Body:       mail.BodyType(p.GetBody()),
		LongLines:  p.GetLongLines(),
		UTF8:       p.GetUtf8(),
		Return:     p.GetReturn(),
		EnvelopeID: p.GetEnvelopeId(),
		System:     p.GetSystem(),
		ClientHost: p.GetClientHost(),
		ClientName: p.GetClientName(),
		Account:    p.GetAccount(),
		Hops:       int(p.GetHops()),
		Returns:    int(min(p.GetReturns(), math.MaxInt32)),
		RequireTLS: p.GetRequireTls(),
		MTPriority: mail.MTPriority(p.GetMtPriority()),
		DeliverBy: mail.DeliverBy{
			Deadline: mail.TimeOf(p.GetDeliverByUnixMs()), Return: p.GetDeliverByReturn(), Trace: p.GetDeliverByTrace(),
		},
		HoldUntil:  mail.TimeOf(p.GetHoldUntilUnixMs()),
		Notified:   p.GetNotified(),
		Local:      p.GetLocal(),
		SentSize:   max(p.GetSentSize(), 0),
		Resolved:   p.GetResolved(),
		Filtered:   p.GetFiltered(),
		Redirected: p.GetRedirected(),
		Derived:    p.GetDerived(),
		Screened:   p.GetScreened(),
		Author:     mail.Address{Local: p.GetAuthorLocal(), Domain: p.GetAuthorDomain()},
		ReportsTo:  mail.Address{Local: p.GetReportsToLocal(), Domain: p.GetReportsToDomain()},

		RewriteTrail: string(p.GetRewriteTrail()),
		Required:     mail.Names(p.GetRequired()),
		Passed:       mail.Names(p.GetPassed()),
		Metadata:     mail.Metadata(p.GetMetadata()),
		Given:        mail.Given(p.GetGiven()),

		Trusted:        p.GetTrusted(),
		Scanned:        p.GetScanned(),
		Entry:          mail.Source{Client: p.GetEntryClient()},
		Authentication: p.GetAuthentication(),
		Quarantine:     p.GetQuarantine(),
		TakenOver:      p.GetTakenOver(),
	}
}

func recipients(ps []*spoolv1.Recipient) ([]mail.Recipient, error) {
	if len(ps) == 0 {
		return nil, nil
	}
	out := make([]mail.Recipient, len(ps))
	for i, r := range ps {
		n, err := notify(r.GetNotify())
		if err != nil {
			return nil, fmt.Errorf("recipient %d: %w", i, err)
		}
		out[i] = mail.Recipient{
			Address:  mail.Address{Local: r.GetLocal(), Domain: r.GetDomain()},
			Original: r.GetOriginal(),
			Notify:   n,

			OriginalTo: mail.Address{Local: r.GetOriginalToLocal(), Domain: r.GetOriginalToDomain()},
		}
	}
	return out, nil
}
