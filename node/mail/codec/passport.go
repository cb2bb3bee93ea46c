package codec

import (
	"encoding/base64"
	"fmt"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// Passport is what a message carries from node to node beside its SMTP
// envelope: the value of the XPOSTROAD parameter of MAIL.
type Passport struct {
	Origin    mail.ID
	Created   time.Time   // to the millisecond
	Visited   []mail.GUID // routing groups, oldest first; at most MaxVisited
	Connector mail.GUID   // chosen by an earlier node; zero: choose here
	Priority  mail.Priority
	System    bool
	Account   string
	HeldUntil time.Time     // end of the hold that the sender asked for, to the millisecond; zero: there was none
	HeldFor   time.Duration // HOLDFOR in whole seconds, as it was given; 0: HOLDUNTIL, or no hold
	Notified  bool          // the sender was told that it is late
	// Revision of the directory that the sending node had.
	Revision int64
	// Requirements is the version of that node's require rules if one of them applies to the message, and otherwise 0.
	Requirements uint64

	// As in mail.Envelope.
	Local          bool
	SentSize       int64
	Resolved       bool
	Filtered       bool
	Redirected     bool
	ThawedOn       []mail.GUID
	Author         mail.Address
	ReportsTo      mail.Address
	RewriteTrail   string
	Trusted        bool
	Scanned        bool
	BeforeScanner  mail.FirstArrival
	TakenOver      bool
	Entry          mail.Source
	Authentication string
	Metadata       mail.Metadata
	Given          mail.Given
	Required       mail.Names
	Passed         mail.Names
}

const (
	// MaxVisited bounds Passport.Visited. A loop through more groups than that
	// is left to the hop count.
	MaxVisited = 96
	// MaxPassport is the length in octets of the longest passport that
	// DecodePassport reads. It leaves a quarter of the 4,096 octets that a MAIL
	// line may have between nodes for everything else on it.
	MaxPassport = 3072
	// maxThawedOn bounds Passport.ThawedOn; the newest servers are kept.
	maxThawedOn = 4
	// maxAccount is the greatest length of an object's name in the directory.
	maxAccount = 255
	// maxAuthentication bounds what has a stranger's domains in it.
	maxAuthentication = 400
	// localAccount stands for Local: nodes of older versions hand an account on, and would drop
	// a field that they do not know.
	localAccount = "(local)"
)

// PassportOf returns the fields of an envelope that travel to the next node. The caller adds
// Revision, Requirements and Resolved, which depend on the transaction.
func PassportOf(e *mail.Envelope) Passport {
	return Passport{
		Origin: e.Origin, Created: e.Created, Visited: e.Visited, Connector: e.Connector,
		Priority: e.Priority, System: e.System, Account: e.Account, HeldUntil: e.HoldUntil, HeldFor: e.HoldFor, Notified: e.Notified, Filtered: e.Filtered,
		Local: e.Local, SentSize: e.SentSize, Author: e.Author, Trusted: e.Trusted, Entry: e.Source(), Authentication: e.Authentication,
		Scanned: e.Scanned, TakenOver: e.TakenOver, Redirected: e.Redirected, ReportsTo: e.ReportsTo, ThawedOn: e.ThawedOn,
		RewriteTrail: e.RewriteTrail, BeforeScanner: e.BeforeScanner, Metadata: e.Metadata, Given: e.Given, Required: e.Required, Passed: e.Passed,
	}
}

// Apply copies the passport into the envelope that the receiving node makes. It is the reverse
// of [PassportOf].
func (p *Passport) Apply(e *mail.Envelope) {
	e.Origin = p.Origin
	e.Created = p.Created
	e.Visited = p.Visited
	e.Connector = p.Connector
	e.Priority = p.Priority
	e.System = p.System
	e.Account = p.Account
	e.Notified = p.Notified
	e.HoldUntil, e.HoldFor = p.HeldUntil, p.HeldFor
	e.Local = p.Local
	e.SentSize = p.SentSize
	e.Resolved = p.Resolved
	e.Filtered = p.Filtered
	e.Author = p.Author
	e.Trusted = p.Trusted
	e.Entry = p.Entry
	e.Authentication = p.Authentication
	e.Scanned = p.Scanned
	e.TakenOver = p.TakenOver
	e.Redirected = p.Redirected
	e.ReportsTo = p.ReportsTo
	e.ThawedOn = p.ThawedOn
	e.RewriteTrail = p.RewriteTrail
	e.BeforeScanner = p.BeforeScanner
	e.Metadata = p.Metadata
	e.Given = p.Given
	e.Required, e.Passed = p.Required, p.Passed
}

// EncodePassport writes base64url without padding, so that the value has only
// characters of an esmtp-value (RFC 5321 section 4.1.2). Of more than MaxVisited
// groups the newest are kept: they are the ones a loop would come back to.
func EncodePassport(p Passport) string {
	visited := p.Visited
	if len(visited) > MaxVisited {
		visited = visited[len(visited)-MaxVisited:]
	}
	if p.Local && p.Account == "" {
		p.Account = localAccount
	}
	m := &nodev1.Passport{
		Origin:    id16(p.Origin),
		Visited:   list16(visited),
		Connector: id16(p.Connector),
		Priority:  clamp(p.Priority),
		System:    p.System,
		Account:   text(p.Account[:min(len(p.Account), maxAccount)]),

		DirectoryRevision: max(p.Revision, 0),
		CreatedUnixMs:     mail.Millis(p.Created),
		HeldUntilUnixMs:   mail.Millis(p.HeldUntil),
		HeldForS:          int64(p.HeldFor / time.Second),
		Notified:          p.Notified,
		SentSize:          p.SentSize,
		Resolved:          p.Resolved,
		Filtered:          p.Filtered,
		Redirected:        p.Redirected,
		ThawedOn:          list16(p.ThawedOn[max(len(p.ThawedOn)-maxThawedOn, 0):]),
		AuthorLocal:       text(p.Author.Local),
		AuthorDomain:      text(p.Author.Domain),
		ReportsToLocal:    text(p.ReportsTo.Local),
		ReportsToDomain:   text(p.ReportsTo.Domain),
		RewriteTrail:      []byte(p.RewriteTrail),
		Metadata:          text(string(p.Metadata)),
		Given:             text(string(p.Given)),
		Required:          text(string(p.Required)),
		Passed:            text(string(p.Passed)),
		Requirements:      p.Requirements,

		Trusted:            p.Trusted,
		Scanned:            p.Scanned,
		TakenOver:          p.TakenOver,
		EntryVirtualServer: id16(p.Entry.VirtualServer),
		EntryClient:        text(p.Entry.Client),
		Authentication:     text(p.Authentication[:min(len(p.Authentication), maxAuthentication)]),

		BeforeScannerVirtualServer: id16(p.BeforeScanner.VirtualServer),
		BeforeScannerClient:        text(p.BeforeScanner.Client),
		BeforeScannerAuthenticated: p.BeforeScanner.Authenticated,
	}
	for {
		s := base64.RawURLEncoding.EncodeToString(marshal(m))
		if len(s) > MaxPassport && m.Given != "" { // no delivery depends on it
			m.Given = ""
			continue
		}
		if len(s) > MaxPassport && len(m.RewriteTrail) > len(rewrite.Shortened(p.RewriteTrail)) {
			m.RewriteTrail = []byte(rewrite.Shortened(p.RewriteTrail))
			continue
		}
		if len(s) <= MaxPassport || len(m.Visited) == 0 {
			return s
		}
		m.Visited = m.Visited[1:] // room for a long author
	}
}

// DecodePassport reads what EncodePassport writes. It comes from the network:
// length and number of groups are bounded.
func DecodePassport(s string) (Passport, error) {
	if len(s) > MaxPassport {
		return Passport{}, fmt.Errorf("passport: %w", corrupt("text", fmt.Sprintf("has %d octets, more than %d", len(s), MaxPassport)))
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(s)
	if err != nil {
		return Passport{}, fmt.Errorf("passport: %w: not base64url", ErrCorrupt)
	}
	var m nodev1.Passport
	if err := unmarshal(b, &m); err != nil {
		return Passport{}, fmt.Errorf("passport: %w", err)
	}
	p, err := passport(&m)
	if err != nil {
		return Passport{}, fmt.Errorf("passport: %w", err)
	}
	return p, nil
}

func passport(m *nodev1.Passport) (Passport, error) {
	p := Passport{System: m.GetSystem(), Account: m.GetAccount(), Revision: m.GetDirectoryRevision(), Notified: m.GetNotified()}
	if p.Revision < 0 {
		return p, corrupt("directory_revision", "is negative")
	}
	if p.Account == localAccount {
		p.Account = ""
		p.Local = true
	}
	p.SentSize = max(m.GetSentSize(), 0)
	p.Resolved = m.GetResolved()
	p.Filtered, p.Redirected = m.GetFiltered(), m.GetRedirected()
	p.Author = mail.Address{Local: m.GetAuthorLocal(), Domain: m.GetAuthorDomain()}
	p.ReportsTo = mail.Address{Local: m.GetReportsToLocal(), Domain: m.GetReportsToDomain()}
	p.RewriteTrail = string(m.GetRewriteTrail())
	p.Metadata = mail.Metadata(m.GetMetadata())
	p.Given = mail.Given(m.GetGiven())
	p.Required, p.Passed, p.Requirements = mail.Names(m.GetRequired()), mail.Names(m.GetPassed()), m.GetRequirements()
	p.Created = mail.TimeOf(m.GetCreatedUnixMs())
	p.HeldUntil = mail.TimeOf(m.GetHeldUntilUnixMs())
	p.Trusted = m.GetTrusted()
	p.Entry.Client = m.GetEntryClient()
	p.Authentication = m.GetAuthentication()
	p.Scanned, p.TakenOver = m.GetScanned(), m.GetTakenOver()
	var err error
	if p.Entry.VirtualServer, err = parse16[mail.GUID]("entry_virtual_server", m.GetEntryVirtualServer()); err != nil {
		return p, err
	}
	if p.BeforeScanner, err = firstArrival(m); err != nil {
		return p, err
	}
	if p.HeldFor, err = interval("held_for_s", m.GetHeldForS()); err != nil {
		return p, err
	}
	if len(m.GetVisited()) > MaxVisited {
		return p, corrupt("visited", fmt.Sprintf("has %d groups, more than %d", len(m.GetVisited()), MaxVisited))
	}
	if p.Origin, err = parse16[mail.ID]("origin", m.GetOrigin()); err != nil {
		return p, err
	}
	if p.Visited, err = parseList16[mail.GUID]("visited", m.GetVisited()); err != nil {
		return p, err
	}
	if p.ThawedOn, err = parseList16[mail.GUID]("thawed_on", m.GetThawedOn()); err != nil {
		return p, err
	}
	if p.Connector, err = parse16[mail.GUID]("connector", m.GetConnector()); err != nil {
		return p, err
	}
	p.Priority, err = priority(m.GetPriority())
	return p, err
}
