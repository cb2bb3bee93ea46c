package standin

import (
	"cmp"
	"crypto/x509"
	"io"
	"net/mail"
	"slices"
	"strings"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
)

// SessionExpired ends a session whose token has expired. No provider documents what becomes of such
// a session, so the stand-ins assume the worst.
const SessionExpired = "530 5.7.0 The token of this session has expired."

// session is one connection to a provider.
type session struct {
	p        *Provider
	conn     *smtp.Conn
	user     string
	password string
	ends     time.Time // when the token expires
	counted  bool      // among the account's connections
	from     string
	to       []string
}

func (s *session) AuthMechanisms() []string { return s.p.Mechanisms }

func (s *session) Auth(mechanism string) (sasl.Server, error) {
	if !slices.Contains(s.p.Mechanisms, mechanism) {
		return nil, smtp.ErrAuthUnknownMechanism
	}
	return &exchange{s: s, mechanism: mechanism}, nil
}

// exchange is the server's side of one AUTH command.
type exchange struct {
	s               *session
	mechanism, user string
	failed          error // is given after the client has answered the error challenge
}

func (e *exchange) Next(response []byte) (challenge []byte, done bool, err error) {
	text := string(response)
	switch {
	case e.failed != nil:
		return nil, true, e.failed
	case response == nil:
		return nil, false, nil
	case e.mechanism == sasl.Login && e.user == "":
		e.user = text
		return []byte("Password:"), false, nil
	case e.mechanism == sasl.Login:
		return nil, true, e.s.signIn(e.user, text, "")
	case e.mechanism == sasl.Plain:
		user, password, _ := strings.Cut(strings.TrimPrefix(text, "\x00"), "\x00")
		return nil, true, e.s.signIn(user, password, "")
	}
	who, token, _ := strings.Cut(strings.TrimSuffix(text, "\x01\x01"), "\x01auth=Bearer ")
	who, _, _ = strings.Cut(who, "\x01")
	user := strings.TrimPrefix(who, "user=")
	if e.mechanism == sasl.OAuthBearer {
		user = strings.TrimSuffix(strings.TrimPrefix(who, "n,a="), ",")
	}
	if e.failed = e.s.signIn(user, "", token); e.failed != nil && e.s.p.google {
		return []byte(`{"status":"400","schemes":"Bearer","scope":"https://mail.google.com/"}`), false, nil
	}
	return nil, true, e.failed
}

func (s *session) signIn(user, password, token string) error {
	p := s.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if reply := cmp.Or(p.ordered(AtAuth, ""), p.fault.reply(AtAuth, user, password, "")); reply != "" {
		return p.refusal(reply)
	}
	valid := password != "" && p.Passwords[user] == password
	if token != "" && p.Tokens != nil {
		s.ends, valid = p.Tokens.Valid(token, user)
	}
	switch {
	case !valid:
		return p.refusal(p.badLogin)
	case token != "" && p.highVolume && p.Tokens.scopeOf(token) != highVolumeScope:
		return p.refusal(HVENoPermission)
	case token != "" && time.Until(s.ends) < p.TokenMargin:
		return p.refusal(MicrosoftTokenEndsSoon)
	}
	s.user, s.password = user, password
	return nil
}

func (s *session) Mail(from string, _ *smtp.MailOptions) error {
	p := s.p
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.account(s.user)
	switch {
	case s.user == "" && p.notSignedIn != "":
		return p.refusal(p.notSignedIn)
	case !s.ends.IsZero() && time.Now().After(s.ends), s.password != "" && s.password != p.Passwords[s.user]:
		return p.refusal(SessionExpired)
	case p.amazon && from == "":
		return p.refusal(SESEmptySender)
	case p.highVolume && !strings.EqualFold(from, s.user):
		return p.refusal(HVEOtherSender)
	case !s.counted && p.Connections.Max > 0 && a.connections >= p.Connections.Max:
		return p.refusal(p.Connections.Reply)
	case !s.counted:
		s.counted = true
		a.connections++
	}
	s.from = from
	return p.refusal(s.demanded(AtMail))
}

// demanded returns the reply that the test or a fault of the account demands, if any.
func (s *session) demanded(at Stage, to ...string) string {
	return cmp.Or(s.p.ordered(at, s.from, to...), s.p.fault.reply(at, s.user, s.password, s.from))
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	p := s.p
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.ListedAddress && (p.owns(s.from) || p.google && p.owns(s.conn.Hostname()))
	reply := s.demanded(AtRcpt, to)
	stranger := s.user == "" && !known && !p.owns(s.certificate())
	needsRelay := p.google || !p.owns(to)
	if stranger && needsRelay {
		reply = cmp.Or(reply, p.noRelay)
	}
	if p.highVolume && !p.owns(to) {
		reply = cmp.Or(reply, HVEOutsideRecipient)
	}
	if slices.Contains(p.Unknown, to) {
		reply = cmp.Or(reply, "550 5.1.1 The recipient does not exist.")
	}
	if reply == "" {
		s.to = append(s.to, to)
	}
	return p.refusal(reply)
}

// certificate returns the name in the client's certificate, if the authority has signed that.
func (s *session) certificate() string {
	state, _ := s.conn.TLSConnectionState()
	if len(state.PeerCertificates) == 0 {
		return ""
	}
	leaf := state.PeerCertificates[0]
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: s.p.authority.Roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil ||
		len(leaf.DNSNames) == 0 {
		return ""
	}
	return leaf.DNSNames[0]
}

// otherAuthorities is a list of authorities that has signed nothing.
func otherAuthorities() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(&x509.Certificate{Raw: []byte{0}, RawSubject: []byte("\x30\x0c\x31\x0a\x30\x08\x06\x03\x55\x04\x03\x0c\x01X")}) // CN=X
	return pool
}

func (s *session) Data(r io.Reader) error {
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	p := s.p
	p.mu.Lock()
	defer p.mu.Unlock()
	switch reply := s.demanded(AtData, s.to...); {
	case reply != "":
		return p.refusal(reply)
	case p.amazon && len(headerOf(string(content))["Dkim-Signature"]) > 1:
		return p.refusal(SESTwoSignatures)
	case p.amazon && lacksDomain(headerOf(string(content))):
		return p.refusal(SESNoDomain)
	case p.highVolume && !strings.EqualFold(author(string(content)), s.user):
		return p.refusal(HVEOtherAuthor)
	case p.otherSender != "" && !(s.maySendAs(s.from) && s.maySendAs(author(string(content)))):
		return p.refusal(p.otherSender)
	}
	return p.accept(Message{Account: s.user, Certificate: s.certificate(), From: s.from, To: s.to, Content: string(content)})
}

func (s *session) maySendAs(address string) bool {
	return strings.EqualFold(address, s.user) || s.p.owns(address) || slices.Contains(s.p.SendAs[s.user], address)
}

// lacksDomain says whether a header names a recipient by one word, such as root.
func lacksDomain(h mail.Header) bool {
	for item := range strings.SplitSeq(h.Get("To")+","+h.Get("Cc"), ",") {
		if item = strings.TrimSpace(item); item != "" && !strings.ContainsAny(item, `@:;" `) {
			return true
		}
	}
	return false
}

// author returns the address in the From field of a message.
func author(content string) string {
	if a, err := mail.ParseAddress(headerOf(content).Get("From")); err == nil {
		return a.Address
	}
	return ""
}

func headerOf(content string) mail.Header {
	if m, err := mail.ReadMessage(strings.NewReader(content)); err == nil {
		return m.Header
	}
	return nil
}

func (s *session) Reset() {
	s.from = ""
	s.to = nil
}

func (s *session) Logout() error {
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	if s.counted {
		s.counted = false
		s.p.account(s.user).connections--
	}
	return nil
}
