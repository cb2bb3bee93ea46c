package deliver

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/emersion/go-sasl"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/mail/cure"
	"github.com/postroad/postroad/node/mail/provider"
	"github.com/postroad/postroad/node/outbound/signin"
)

// xoauth2 is the mechanism of Microsoft and Google. It is older than OAUTHBEARER (RFC 7628), and
// Microsoft has no other.
const xoauth2 = "XOAUTH2"

// errNewTokenNext asks connect for another try with a new token.
var errNewTokenNext = errors.New("the host refuses the token")

// statusPasswordTransition is the one temporary error at AUTH that waiting does not end (RFC 4954 section 6).
var statusPasswordTransition = mail.Status{Class: 4, Subject: 7, Detail: 12}

// checkTokenLimit leaves a check the time to say that it is the token service that is silent.
const checkTokenLimit = 5 * time.Second

// logInByToken signs in with OAuth 2.0.
func (a *Agent) logInByToken(ctx context.Context, p *peer, limit time.Duration) error {
	o := &p.hop.Options
	if !p.ext.offersAuth(xoauth2) && !p.ext.offersAuth(sasl.OAuthBearer) {
		return refuse(mail.Defer(statusCredentials, "the host offers neither AUTH XOAUTH2 nor OAUTHBEARER")).
			withCure("correct the smart host and its port, or use credentials.passwordFile")
	}
	token, problem := a.token(ctx, o)
	if problem != nil {
		return refuse(mail.Defer(statusCredentials, problem.Text)).withProblem(problem, p.hop.ConnectorName)
	}
	if token.Until.Before(p.until) { // No provider promises that a session outlives its token.
		p.until = token.Until
	}
	err := p.showToken(token.Value, limit)
	e, ok := err.(*ConnectError)
	rejected := ok && e.Outcome.Reply != nil && e.Outcome.Reply.Code >= 500
	mayRetry := !a.checking && !p.at.newToken
	if rejected && mayRetry && a.opts.Tokens.Refused(*o.OAuth, o.Account, token) {
		return errors.Join(errNewTokenNext, a.withLoginCure(p, err))
	}
	return a.withLoginCure(p, err)
}

// token returns the access token. A check fetches a new one, because a cached token would hide that the
// secret has expired.
func (a *Agent) token(ctx context.Context, o *mail.HopOptions) (signin.Token, *signin.Problem) {
	if !a.checking {
		return a.opts.Tokens.Token(ctx, *o.OAuth, o.Account)
	}
	ctx, cancel := context.WithTimeout(ctx, checkTokenLimit)
	defer cancel()
	return a.opts.Tokens.Fetch(ctx, *o.OAuth, o.Account)
}

// withLoginCure adds to a host's refusal of AUTH what an administrator can do about it.
func (a *Agent) withLoginCure(p *peer, err error) error {
	e, ok := err.(*ConnectError)
	if !ok || e.Outcome.Reply == nil {
		return err
	}
	o := &p.hop.Options
	_ = e.withCure(signin.LoginCure(p.provider(), o, *e.Outcome.Reply))
	// The preset does not count here, because its connector may name the host of the other service.
	otherKind := provider.OfHost(p.at.host).Credentials.Mismatch(o.Account)
	// These replies speak for themselves, so the outcome gets no more words.
	switch reply := e.Outcome.Reply; {
	case e.hint != "":
	case reply.Code/100 == 4 && reply.Status != statusPasswordTransition:
		e.fix.Steps = "wait, because the error is temporary and the node tries again by itself; if it lasts, " +
			"check the smart host's log or status page, and whether other programs log in to this account too often"
	case o.OAuth != nil:
	case otherKind != "":
		e.fix.Steps = otherKind
	case codes.Read(*reply, 0).Is(codes.AppPasswordNeeded):
		e.fix = cure.ReplaceSecret(a.opts.Place, p.hop.ConnectorName, o.PasswordFile).After("create an app password for " + o.Account)
	default:
		e.fix = cure.WrongPassword(a.opts.Place, p.hop.ConnectorName, o.PasswordFile, o.Account)
	}
	return e
}

func (p *peer) showToken(token string, limit time.Duration) error {
	p.said.credential = token
	user := p.hop.Options.Account
	proof := "\x01auth=Bearer " + token + "\x01\x01"
	if p.ext.offersAuth(xoauth2) {
		return p.auth(&bearerClient{xoauth2, "user=" + user + proof, ""}, limit)
	}
	_, port, _ := net.SplitHostPort(p.at.address)
	user = strings.NewReplacer("=", "=3D", ",", "=2C").Replace(user) // RFC 5801 section 4
	return p.auth(&bearerClient{sasl.OAuthBearer, "n,a=" + user + ",\x01host=" + strings.TrimSuffix(p.at.host, ".") + "\x01port=" + port + proof, "\x01"},
		limit)
}

// bearerClient is the client of both mechanisms. A host that refuses the token sends its error as a
// challenge, and gives the final reply only after an acknowledgement (RFC 7628 section 3.2.3). The
// client of go-sasl cancels instead, which loses that reply.
type bearerClient struct{ mechanism, response, acknowledgement string }

func (c *bearerClient) Start() (string, []byte, error) { return c.mechanism, []byte(c.response), nil }

func (c *bearerClient) Next([]byte) ([]byte, error) { return []byte(c.acknowledgement), nil }
