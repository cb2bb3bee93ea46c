package standin

import (
	"crypto/tls"
	"io"
	"log"
	"maps"
	"net"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/emersion/go-smtp"
)

// Limit is one limit of an account, over a sliding period.
type Limit struct {
	Max    int // 0: no limit
	Period time.Duration
	// Reply refuses the excess. If it is empty, the excess is delayed instead.
	Reply string
}

// Stage is a point of the dialogue at which a provider can refuse.
type Stage string

// The stages, in their order.
const (
	AtHello Stage = "EHLO"
	AtAuth  Stage = "AUTH"
	AtMail  Stage = "MAIL"
	AtRcpt  Stage = "RCPT"
	AtData  Stage = "DATA"
)

// Delayed is the key under which [Provider.Refusals] counts messages that were slowed down.
const Delayed = "delayed"

// Message is a message that a provider has accepted.
type Message struct {
	At time.Time
	// Account is the user who signed in, and Certificate the name in the client's certificate.
	Account, Certificate string
	From                 string
	To                   []string
	Content              string
}

// Provider is the SMTP server of one service. Its fields may be changed until Serve is called.
type Provider struct {
	Host       string
	Mechanisms []string
	// Passwords are the passwords of users, and Tokens is the service whose tokens are accepted.
	Passwords map[string]string
	Tokens    *Tokens
	// TokenMargin refuses tokens that end sooner than this, as High Volume Email does.
	TokenMargin time.Duration
	// Domains are the customer's domains. ListedAddress says that the provider knows the client's address.
	Domains       []string
	ListedAddress bool
	// SendAs has the further addresses as which each user may send.
	SendAs map[string][]string
	// Unknown are the recipients that do not exist.
	Unknown []string
	// The limits of each account. Rate and Messages both count messages.
	Connections, Rate, Messages, Recipients Limit
	// PerMessage is the maximum number of recipients in one transaction.
	PerMessage int
	// Size is the limit that the provider announces and keeps to. 0 announces none.
	Size int64

	notSignedIn, badLogin, otherSender, noRelay string
	asksCertificate, google, amazon, highVolume bool
	authority                                   *Authority

	mu       sync.Mutex
	accepted []Message
	refusals map[string]int
	orders   map[Stage]string
	hangs    map[Stage]chan struct{} // each is closed when the provider answers again
	script   Script
	fault    *suffering
	accounts map[string]*account
}

// account has the open connections of a user, and the time of each message and recipient.
type account struct {
	connections          int
	messages, recipients []time.Time
}

// Serve answers on a listener until the test ends. It offers STARTTLS with a certificate for Host.
func (p *Provider) Serve(t testing.TB, l net.Listener, a *Authority) {
	p.authority = a
	p.refusals = map[string]int{}
	p.orders = map[Stage]string{}
	p.hangs = map[Stage]chan struct{}{}
	p.accounts = map[string]*account{}
	s := smtp.NewServer(smtp.BackendFunc(p.greet))
	s.Domain = p.Host
	s.MaxRecipients = p.PerMessage
	s.MaxLineLength = 16 << 10
	s.ErrorLog = log.New(io.Discard, "", 0)
	s.MaxMessageBytes = p.Size
	s.TLSConfig = &tls.Config{Certificates: []tls.Certificate{a.Issue(p.Host)}}
	if p.asksCertificate {
		// The list of authorities does not have the client's, so that a client has to insist.
		s.TLSConfig.ClientAuth = tls.RequestClientCert
		s.TLSConfig.ClientCAs = otherAuthorities()
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	t.Cleanup(func() {
		_ = s.Close()
		_ = l.Close()
		serving.Wait()
	})
}

// Accepted returns the messages that the provider has accepted.
func (p *Provider) Accepted() []Message {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.accepted)
}

// Refusals returns how often each refusal was given.
func (p *Provider) Refusals() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.refusals)
}

// Refuse makes the provider give a reply at a stage from now on. An empty reply ends that.
func (p *Provider) Refuse(at Stage, reply string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.orders[at] = reply
}

// Hang makes the provider withhold its replies at these stages until answer is called.
func (p *Provider) Hang(stages ...Stage) (answer func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	over := make(chan struct{})
	for _, at := range stages {
		p.hangs[at] = over
	}
	return sync.OnceFunc(func() { close(over) })
}

// SetPassword replaces a user's password, and ends the sessions that have signed in with the old one.
func (p *Provider) SetPassword(user, password string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Passwords[user] = password
}

// Script chooses the reply at a stage. It gets the sender and the recipients as far as they are known,
// and at RCPT only the new recipient. With an empty reply the provider answers as usual.
type Script func(at Stage, from string, to []string) string

// Follow makes the provider ask a script at each stage from now on. Calls of the script do not overlap.
func (p *Provider) Follow(s Script) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.script = s
}

// ordered returns the reply that Refuse or the script demands, if any. The caller holds the lock, which is
// released while the provider hangs.
func (p *Provider) ordered(at Stage, from string, to ...string) string {
	if over := p.hangs[at]; over != nil {
		p.mu.Unlock()
		<-over
		p.mu.Lock()
	}
	if p.orders[at] != "" || p.script == nil {
		return p.orders[at]
	}
	return p.script(at, from, to)
}

func (p *Provider) greet(c *smtp.Conn) (smtp.Session, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.refusal(p.ordered(AtHello, "")); err != nil {
		return nil, err
	}
	return &session{p: p, conn: c}, nil
}

// refusal counts a reply and turns it into go-smtp's form. It returns nil for an empty reply. The
// caller holds the lock.
func (p *Provider) refusal(reply string) error {
	if reply == "" {
		return nil
	}
	p.refusals[reply]++
	code, text, _ := strings.Cut(reply, " ")
	e := &smtp.SMTPError{EnhancedCode: smtp.NoEnhancedCode, Message: text}
	e.Code, _ = strconv.Atoi(code)
	return e
}

func (p *Provider) account(user string) *account {
	if p.accounts[user] == nil {
		p.accounts[user] = new(account)
	}
	return p.accounts[user]
}

// owns says whether an address or a host name is in one of the customer's domains.
func (p *Provider) owns(name string) bool {
	return slices.ContainsFunc(p.Domains, func(d string) bool {
		return name == d || strings.HasSuffix(name, "@"+d) || strings.HasSuffix(name, "."+d)
	})
}

// exceeded says whether more events would break the limit, given the times of the earlier ones.
func (l Limit) exceeded(times []time.Time, more int) bool {
	old := sort.Search(len(times), func(i int) bool { return time.Since(times[i]) < l.Period })
	return l.Max > 0 && len(times)-old+more > l.Max
}

// accept applies the limits to a message, and keeps the message if it is within them.
func (p *Provider) accept(m Message) error {
	a := p.account(m.Account)
	for p.Rate.exceeded(a.messages, 1) {
		if p.Rate.Reply != "" {
			return p.refusal(p.Rate.Reply)
		}
		p.refusals[Delayed]++
		free := a.messages[len(a.messages)-p.Rate.Max].Add(p.Rate.Period)
		p.mu.Unlock()
		time.Sleep(time.Until(free))
		p.mu.Lock()
	}
	switch {
	case p.Messages.exceeded(a.messages, 1):
		return p.refusal(p.Messages.Reply)
	case p.Recipients.exceeded(a.recipients, len(m.To)):
		return p.refusal(p.Recipients.Reply)
	}
	m.At = time.Now()
	a.messages = append(a.messages, m.At)
	a.recipients = append(a.recipients, slices.Repeat([]time.Time{m.At}, len(m.To))...)
	p.accepted = append(p.accepted, m)
	return nil
}
