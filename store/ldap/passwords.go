package ldap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/people"
)

// Realm says who may sign in: the users below the bases of a source who match a filter.
type Realm struct {
	// Source is nil if the node does not have the source.
	Source *directoryv1.DirectorySource
	// Filter has its outer brackets, or is empty.
	Filter string
}

// ErrNoSource is the error for a realm without a source.
var ErrNoSource = errors.New("this node does not have the source; change any field of the DirectorySource, so that the node reads it")

const (
	// signInWithin bounds a whole sign-in, and answerWithin each answer, so that the next server is
	// asked while the client still waits.
	signInWithin = 20 * time.Second
	answerWithin = 5 * time.Second
	// maxSignIns bounds the connections that strangers can make a node open to LDAP servers.
	maxSignIns = 16
	// refusalLasts is how long a refused password is not tried again if nothing would tell that it has
	// become right.
	refusalLasts = 5 * time.Minute
	// wrongLasts is how long the wrong password of a user is not tried again otherwise. Active
	// Directory forgets failures after a quiet time, which is usually 10 to 30 minutes.
	wrongLasts = time.Hour
)

const (
	errNoPassword Refusal = "the password is empty or has a NUL"
	errWrong      Refusal = "the password is wrong"
	errNearLock   Refusal = "the password was not tried, because one more failure would lock the account"
	errExpired    Refusal = "the password has expired or must be changed"
	errChanged    Refusal = "the password has changed"
)

// Passwords checks the passwords of users by binding as them. It is safe for many goroutines.
type Passwords struct {
	slots    chan struct{}
	verdicts *verdicts
	// working has, for a list of URLs, the index of the one that answered last.
	working sync.Map
}

// NewPasswords returns a Passwords that remembers nothing yet.
func NewPasswords() *Passwords {
	return &Passwords{slots: make(chan struct{}, maxSignIns), verdicts: newVerdicts()}
}

// Check returns nil if the password is that of the named user. It calls admit once the LDAP directory
// has answered and before a password is tried, also for a name that nobody has. An error of admit ends
// the check.
func (p *Passwords) Check(ctx context.Context, r Realm, name, password string, admit func(User) error) error {
	return p.find(ctx, r, name, func(ctx context.Context, c *conn, u User, refusal error) error {
		if err := admit(u); err != nil {
			return err
		}
		if refusal != nil {
			return refusal
		}
		// A bind without a password succeeds as nobody (RFC 4513 section 5.1.2), and servers that are
		// written in C may end a password at a NUL.
		if password == "" || strings.ContainsRune(password, 0) {
			return errNoPassword
		}
		return p.verdicts.try(ctx, u.DN, u.passwordSet(), password, func(provenBefore bool) (time.Duration, error) {
			if !provenBefore {
				if err := c.spare(u, p.verdicts, time.Now()); err != nil {
					return 0, err
				}
			}
			err := c.bindUser(u, password)
			switch {
			case !errors.Is(err, errWrong), u.value("pwdaccountlockedtime") != "": // OpenLDAP calls any password of a locked account wrong
				return 0, err
			case u.passwordSet() == "":
				return refusalLasts, err
			}
			return wrongLasts, err
		})
	})
}

// Recheck returns a [Refusal] if a user who has signed in under a name could no longer do so with
// the same password. It tries no password, so it cannot lock an account.
func (p *Passwords) Recheck(ctx context.Context, r Realm, name string, then User) error {
	return p.find(ctx, r, name, func(_ context.Context, _ *conn, now User, refusal error) error {
		if refusal == nil && (now.ID != then.ID || now.version() != then.version()) {
			return errChanged
		}
		if refusal == nil && now.StateHidden() && time.Since(then.readAt) > HiddenStateLasts {
			return errUnconfirmed
		}
		return refusal
	})
}

// find searches for a user at the first server that answers, and hands the result to then.
func (p *Passwords) find(ctx context.Context, r Realm, name string, then func(_ context.Context, _ *conn, _ User, refusal error) error) error {
	urls := r.Source.GetUrls()
	if len(urls) == 0 {
		return ErrNoSource
	}
	ctx, cancel := context.WithTimeout(ctx, signInWithin)
	defer cancel()
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-ctx.Done():
		return errors.New("too many sign-ins wait for the LDAP servers; look at the servers and the way to them")
	}
	a, err := newAccess(r.Source)
	if err != nil {
		return err
	}
	a.timeout = min(a.timeout, answerWithin)
	a.maxAnswer = maxSignInAnswer
	m, err := people.MappingOf(r.Source)
	if err != nil {
		return err
	}
	list := strings.Join(urls, " ")
	last, _ := p.working.Load(list)
	first, _ := last.(int)
	var faults []error
	for i := range urls {
		at := (first + i) % len(urls)
		c, u, err := p.findAt(ctx, a, urls[at], r, m, name)
		if c != nil {
			defer c.close()
			p.working.Store(list, at)
			return then(ctx, c, u, err)
		}
		faults = append(faults, fmt.Errorf("%s: %w", urls[at], err))
		if RefusesAccount(err) {
			break
		}
		if ctx.Err() != nil { // dead servers have used up the time, so the next sign-in begins behind them
			p.working.Store(list, (at+1)%len(urls))
			break
		}
	}
	return errors.Join(faults...)
}

// findAt returns an open connection if the server has answered. The error is then nil or a [Refusal].
func (p *Passwords) findAt(ctx context.Context, a access, url string, r Realm, m *people.Mapping, name string) (*conn, User, error) {
	anonymous := a
	anonymous.password = ""
	c, err := anonymous.connect(ctx, url)
	if err != nil {
		return nil, User{}, err
	}
	if a.password != "" {
		// With an old password in the file, each sign-in would count towards locking the source's account.
		err = p.verdicts.try(ctx, a.user, strings.Join(r.Source.GetUrls(), " "), a.password, func(bool) (time.Duration, error) {
			err := c.bind(a)
			if RefusesAccount(err) {
				return refusalLasts, err
			}
			return 0, err
		})
	}
	var u User
	if err == nil {
		u, err = c.user(r, m, name)
	}
	if _, refused := errors.AsType[Refusal](err); err != nil && !refused {
		c.close()
		return nil, u, err
	}
	return c, u, err
}

// bindUser tries the password of a user.
func (c *conn) bindUser(u User, password string) error {
	return c.timed(func() error {
		res, err := c.simpleBind(u.entry.DN, password)
		e := answered(err)
		policy := policyError(res)
		switch {
		case policy == goldap.BeheraPasswordExpired, policy == goldap.BeheraChangeAfterReset, windowsError(e, "532", "773"):
			return errExpired
		case err == nil:
			return nil
		case e == nil:
			return errBroken
		case policy == goldap.BeheraAccountLocked, windowsError(e, "775"):
			return Refusal("the account is locked")
		case windowsError(e, "533", "701"):
			return errDisabled
		case windowsError(e, "530", "531"):
			return Refusal("the account is limited to certain hours or computers")
		case windowsError(e, "52f"):
			return Refusal("the account may not sign in with a password by LDAP, which is so for members of Protected Users")
		case e.ResultCode == goldap.LDAPResultInvalidCredentials:
			return errWrong
		case slices.Contains([]uint16{goldap.LDAPResultInappropriateAuthentication, goldap.LDAPResultConstraintViolation, goldap.LDAPResultUnwillingToPerform},
			e.ResultCode):
			return Refusal("the server refuses the account (" + quote(withoutPassword(e, password)) + ")")
		}
		return resultError(withoutPassword(e, password))
	})
}
