package deliver

import (
	"context"
	"crypto/hmac"
	"crypto/md5" // what RFC 2195 is made of
	"encoding/base64"
	"encoding/hex"
	"errors"
	"strings"
	"time"

	"github.com/emersion/go-sasl"

	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/cure"
	"github.com/postroad/postroad/node/mail/dialog"
	"github.com/postroad/postroad/store/secretfile"
)

// authenticate signs in: at a node with our certificate (EXTERNAL), and at another host with the
// connector's account. A failure defers the mail, because an administrator can cure it.
func (a *Agent) authenticate(ctx context.Context, p *peer, limit time.Duration) error {
	if p.node && p.hop.Kind != mail.HopNode && p.hop.Travel.IsZero() && !p.ext.offersAuth(sasl.External) {
		p.node = false // its virtual server is for outside hosts, which is enough for mail to its own mailboxes
	}
	if p.node {
		if !p.ext.offersAuth(sasl.External) {
			return refuse(mail.Defer(statusSecurity, "the host does not offer AUTH EXTERNAL: it does not see this server as a node of its organization"))
		}
		if err := p.auth(sasl.NewExternalClient(""), limit); err != nil {
			return err
		}
		// A node offers XPOSTROAD only after AUTH, so EHLO is repeated.
		return a.hello(p, limit)
	}
	if !p.needsAccount() {
		return nil
	}
	o := p.hop.Options
	if !p.tls {
		return p.explainNoTLS(refuse(mail.Defer(statusNeedTLS,
			"the connector has an account, and its password is not sent in the clear; the host must offer STARTTLS")))
	}
	p.until = a.opts.Clock().Add(loginLife)
	if o.OAuth != nil {
		return a.logInByToken(ctx, p, limit)
	}
	password, doubt, err := secretfile.Password(o.PasswordFile)
	if err != nil && !errors.Is(err, secretfile.ErrEmpty) { // some hosts accept any password, even an empty one
		problem, fix := secretfile.Explain(err)
		e := refuse(mail.Defer(statusCredentials, "the connector's password cannot be read: "+problem))
		e.fix = cure.Fix{Steps: fix}
		if secretfile.IsAbsent(err) {
			e.fix = cure.Unreadable(a.opts.Place, p.hop.ConnectorName, o.PasswordFile)
		}
		return e
	}
	err = p.logIn(password, limit)
	e, failed := errors.AsType[*ConnectError](err)
	if !failed || doubt == "" {
		return a.withLoginCure(p, err)
	}
	note := "the password file has " + doubt
	e.Outcome.Text += "; " + note
	err = a.withLoginCure(p, err)
	if reply := e.Outcome.Reply; reply != nil && reply.Code >= 500 { // A hold and its alert show only the reply and the fix.
		e.fix.Steps = note + "; " + e.fix.Steps
	}
	return err
}

// loginLife is how long one login is used, as in Postfix's smtp_connection_reuse_time_limit. A provider
// may end a login without closing the connection, for example when the password changes.
const loginLife = 5 * time.Minute

// logIn uses the first mechanism that the host offers.
func (p *peer) logIn(password string, limit time.Duration) error {
	o := p.hop.Options
	p.said.credential = password
	switch {
	case p.ext.offersAuth(sasl.Plain):
		return p.auth(sasl.NewPlainClient("", o.Account, password), limit)
	case p.ext.offersAuth(sasl.Login):
		return p.auth(&loginClient{[]string{o.Account, password}}, limit)
	case p.ext.offersAuth(cramMD5):
		return p.auth(&cramClient{o.Account, password}, limit)
	}
	return refuse(mail.Defer(statusCredentials, "the host offers none of AUTH PLAIN, LOGIN and CRAM-MD5, and the connector has an account")).
		withCure("name a port that takes passwords, usually 587, or remove the credentials")
}

// needsAccount reports whether to sign in at this host.
func (p *peer) needsAccount() bool { return p.hop.Options.Account != "" && p.takesLogin() }

// takesLogin reports whether the hop's account is meant for this host. It is not for MX hosts that are tried before a smart host.
func (p *peer) takesLogin() bool { return len(p.hop.Options.Smart) == 0 || p.at.smart }

// loginClient is the client of LOGIN, which no standard defines. Hosts word their prompts as
// they like and many refuse an initial response, so the client waits for each prompt and
// answers by position: first the user, then the password.
type loginClient struct{ answers []string }

func (c *loginClient) Start() (string, []byte, error) { return sasl.Login, nil, nil }

func (c *loginClient) Next([]byte) ([]byte, error) {
	if len(c.answers) == 0 {
		return nil, sasl.ErrUnexpectedServerChallenge
	}
	answer := c.answers[0]
	c.answers = c.answers[1:]
	return []byte(answer), nil
}

// cramMD5 is the mechanism that ATRN providers must offer (RFC 2645 section 5.1.2), and some offer no
// other. It is the last choice, because it needs the host to store the password in the clear.
const cramMD5 = "CRAM-MD5"

// cramClient is the client of CRAM-MD5 (RFC 2195 section 2).
type cramClient struct{ user, password string }

func (c *cramClient) Start() (string, []byte, error) { return cramMD5, nil, nil }

func (c *cramClient) Next(challenge []byte) ([]byte, error) {
	h := hmac.New(md5.New, []byte(c.password))
	h.Write(challenge)
	return []byte(c.user + " " + hex.EncodeToString(h.Sum(nil))), nil
}

// maxCommand is how long a command may be, CRLF included (RFC 5321 section 4.5.3.1.4).
const maxCommand = 512

// maxChallenges ends a dialog with a host that never comes to a result.
const maxChallenges = 8

// auth runs one SASL exchange (RFC 4954 section 4). It removes our secrets from the host's refusal,
// because some hosts repeat the command, and their replies go into logs and bounces.
func (p *peer) auth(client sasl.Client, limit time.Duration) error {
	mechanism, initial, err := client.Start()
	if err != nil {
		return refuse(mail.Defer(statusCredentials, "AUTH: "+err.Error()))
	}
	// The initial response is also the answer to the first challenge: it may be too long for the
	// command (RFC 4954 section 4), and some hosts overlook it there.
	command := "AUTH " + mechanism
	held := initial != nil || mechanism == sasl.External
	if whole := command + " " + encodeResponse(initial); held && len(whole)+2 <= maxCommand {
		command = whole
		if _, bearer := client.(*bearerClient); bearer {
			held = false // Here a challenge is the host's refusal.
		}
	}
	defer func() { p.said = secrets{} }()
	p.said.add(initial)
	r, err := p.ask(limit, "%s", command)
	for range maxChallenges {
		var breach protocolError
		switch {
		case errors.As(err, &breach):
			return protocolError("the answer to AUTH " + mechanism + " is none") // its text may contain the secret
		case err != nil:
			return err
		}
		if r.class() == 2 {
			return nil
		}
		if r.code != 334 {
			e := refusedBy(mail.Deferred, statusCredentials, "the host refuses AUTH "+mechanism, r)
			p.said.hide(&e.Outcome)
			return e
		}
		answer := "*" // RFC 4954 section 4: cancels the exchange
		if held {
			answer = encodeResponse(initial)
			held = false
		} else if challenge, err := base64.StdEncoding.DecodeString(string(r.line(0))); err == nil || mechanism == sasl.Login {
			if response, err := client.Next(challenge); err == nil {
				answer = base64.StdEncoding.EncodeToString(response)
				p.said.add(response)
			}
		}
		r, err = p.askShowing(limit, answer, dialog.Hidden)
	}
	return protocolError("AUTH without end")
}

// secrets holds what a host must not be heard to repeat.
type secrets struct {
	// credential is the password or the token, which is hidden in every encoding.
	credential string
	// responses are hidden only as a whole, because the user's name in them helps to find a fault.
	responses []string
}

func (s *secrets) add(response []byte) {
	if len(response) > 0 {
		s.responses = append(s.responses, base64.StdEncoding.EncodeToString(response), string(response))
	}
}

// hide removes the secrets from the text and the reply of an outcome.
func (s secrets) hide(o *mail.Outcome) {
	o.Text = s.without(o.Text)
	for i, l := range o.Reply.Lines {
		o.Reply.Lines[i] = s.without(l)
	}
}

func (s secrets) without(text string) string {
	if s.credential == "" && s.responses == nil {
		return text
	}
	const mark = "\x00" // no password is found within it, as "den" would be in the final mark
	for _, response := range s.responses {
		text = strings.ReplaceAll(text, response, mark)
	}
	return strings.ReplaceAll(secret.Hide(text, mark, s.credential), mark, dialog.Hidden)
}

// encodeResponse writes an initial response; an empty one is "=" (RFC 4954
// section 4).
func encodeResponse(b []byte) string {
	if len(b) == 0 {
		return "="
	}
	return base64.StdEncoding.EncodeToString(b)
}
