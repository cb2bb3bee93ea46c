package winauth

import (
	"context"
	"strings"
	"time"
)

// Names of the SASL mechanisms.
const (
	GSSAPI = "GSSAPI"
	NTLM   = "NTLM"
)

// Refusal says why a client may not sign in. Any other error means that nobody can tell now.
type Refusal string

// Error returns the reason, which is for the administrator and not for the client.
func (r Refusal) Error() string { return string(r) }

const errToken Refusal = "the token is not valid Kerberos, SPNEGO or NTLM"

// Acceptor has what the sign-ins of one node share. It is safe for many goroutines.
type Acceptor struct {
	replays  *replays
	checkers chan struct{} // has one entry for each ntlm_auth that runs
}

// NewAcceptor returns an Acceptor that has seen no client yet.
func NewAcceptor() *Acceptor {
	return &Acceptor{replays: &replays{started: time.Now()}, checkers: make(chan struct{}, maxCheckers)}
}

// Policy says which proofs an exchange takes.
type Policy struct {
	// KeytabFile is read anew for each ticket.
	KeytabFile string
	NTLM       bool
	// Guess is asked before the domain checks a user's NTLM response. Its error ends the exchange.
	Guess func(user string) error
}

// Exchange is one AUTH command.
type Exchange struct {
	// Principal is NAME@REALM or DOMAIN\NAME. It is proven only when Next has returned done. After an
	// error it may hold the name that the client claimed.
	Principal string
	// WrongTicket is the ticket that no key has opened, if that has ended the exchange.
	WrongTicket []byte

	acceptor *Acceptor
	ctx      context.Context
	policy   Policy
	next     step // nil when the client is proven
	checker  *checker
}

// step takes a token of the client and returns the answer. It sets the step that follows, if any.
type step func(token []byte) ([]byte, error)

// Begin starts an exchange, which must be closed.
func (a *Acceptor) Begin(ctx context.Context, mechanism string, p Policy) *Exchange {
	e := &Exchange{acceptor: a, ctx: ctx, policy: p}
	e.next = e.gssapi
	if mechanism == NTLM {
		e.next = e.negotiateNTLM
	}
	return e
}

// Next is the method of a SASL server. It never returns a challenge together with done.
func (e *Exchange) Next(response []byte) (challenge []byte, done bool, err error) {
	if response == nil {
		return []byte{}, false, nil // the client speaks first
	}
	now := e.next
	e.next = nil
	if challenge, err = now(response); err != nil {
		return nil, false, err
	}
	return challenge, e.next == nil, nil
}

// Close ends the ntlm_auth that the exchange may have started.
func (e *Exchange) Close() error {
	if e.checker != nil {
		e.checker.stop()
	}
	return nil
}

// gssapi takes the first token of AUTH GSSAPI.
func (e *Exchange) gssapi(token []byte) ([]byte, error) {
	if isNTLM(token) {
		return e.negotiateNTLM(token)
	}
	if mechanism, inner := unframe(token); mechanism == oidSPNEGO {
		return e.spnego(inner)
	}
	k, err := e.kerberos(token)
	if err != nil {
		return nil, err
	}
	offerLayer := func([]byte) ([]byte, error) {
		e.next = func(choice []byte) ([]byte, error) { return nil, k.checkLayer(choice) }
		return k.offerLayer()
	}
	if k.reply == nil {
		return offerLayer(nil)
	}
	e.next = offerLayer
	return k.reply, nil
}

// UserOf returns a principal without its realm or domain.
func UserOf(principal string) string {
	user, _, _ := strings.Cut(principal[strings.LastIndexByte(principal, '\\')+1:], "@")
	return user
}
