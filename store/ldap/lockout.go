package ldap

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	goldap "github.com/go-ldap/ldap/v3"
)

// verdicts remembers how the LDAP directory has judged passwords, so that a printer with an old
// password does not lock its user out. It keeps keyed hashes, in memory only. A remembered password
// never lets anybody in: the LDAP directory is asked each time.
type verdicts struct {
	secret [32]byte
	// turns make the tries of unproven passwords for one account wait for each other, so that each
	// sees the failures of those before it.
	turns [256]chan struct{}

	mu sync.Mutex
	// proven has the latest right password of each account, and refused the wrong ones.
	proven  map[digest]digest
	refused map[digest]refusedUntil
}

type digest [sha256.Size]byte

type refusedUntil struct {
	err   error
	until time.Time
}

// maxVerdicts bounds each of the two maps to a few megabytes.
const maxVerdicts = 50_000

func newVerdicts() *verdicts {
	v := &verdicts{proven: map[digest]digest{}, refused: map[digest]refusedUntil{}}
	rand.Read(v.secret[:]) // never fails, see crypto/rand
	for i := range v.turns {
		v.turns[i] = make(chan struct{}, 1)
	}
	return v
}

func (v *verdicts) digest(parts ...string) digest {
	h := hmac.New(sha256.New, v.secret[:])
	fmt.Fprintf(h, "%q", parts)
	return digest(h.Sum(nil))
}

// try calls bind, unless the password was refused lately and stamp has not changed since. bind learns
// whether the password has been right before, and says for how long its error is to be remembered.
func (v *verdicts) try(ctx context.Context, account, stamp, password string, bind func(provenBefore bool) (time.Duration, error)) error {
	who, key := v.digest(account), v.digest(account, stamp, password)
	v.mu.Lock()
	proven := v.proven[who] == key
	v.mu.Unlock()
	if !proven {
		select {
		case v.turns[who[0]] <- struct{}{}:
			defer func() { <-v.turns[who[0]] }()
		case <-ctx.Done():
			return errors.New("other sign-ins to the account take too long; look at the LDAP server")
		}
	}
	v.mu.Lock()
	earlier := v.refused[key]
	v.mu.Unlock()
	if time.Now().Before(earlier.until) {
		return earlier.err
	}
	lasts, err := bind(proven)
	v.mu.Lock()
	defer v.mu.Unlock()
	if err == nil {
		putBounded(v.proven, who, key)
	} else if lasts > 0 {
		putBounded(v.refused, key, refusedUntil{err, time.Now().Add(lasts)})
		if proven {
			delete(v.proven, who)
		}
	}
	return err
}

// putBounded drops any one entry of a full map. A lost verdict costs one more try of a password.
func putBounded[V any](m map[digest]V, key digest, value V) {
	if _, known := m[key]; !known && len(m) >= maxVerdicts {
		for other := range m {
			delete(m, other)
			break
		}
	}
	m[key] = value
}

// Windows counts in steps of 100 ns, times since 1601, and periods as negative numbers.
const stepsPerSecond, secondsBefore1970 = 10_000_000, 11_644_473_600

// spare returns errNearLock if Active Directory would lock the account after one more wrong password.
// Otherwise any stranger who reaches the SMTP port could lock a person out of Windows. It reads the
// domain's policy; fine-grained password policies are hidden from ordinary accounts.
func (c *conn) spare(u User, now time.Time) error {
	if !u.inActiveDirectory() {
		return nil
	}
	failures, err := c.numbers(u.entry.DN, "badPwdCount", "badPasswordTime")
	if err != nil || failures[0] == 0 {
		return err
	}
	root, _ := domainOf(u.entry.DN)
	policy, err := c.numbers(root, "lockoutThreshold", "lockOutObservationWindow")
	if err != nil {
		return err
	}
	quiet := now.Unix() + secondsBefore1970 - failures[1]/stepsPerSecond
	if policy[0] > 0 && failures[0]+1 >= policy[0] && quiet <= -(policy[1]/stepsPerSecond) {
		return errNearLock
	}
	return nil
}

// numbers reads attributes of one entry. Those that the account may not see are 0.
func (c *conn) numbers(dn string, attributes ...string) ([]int64, error) {
	values := make([]int64, len(attributes))
	res, err := c.ask(dn, goldap.ScopeBaseObject, anything, attributes)
	if errors.Is(err, errMissing) {
		return values, nil
	} else if err != nil {
		return nil, err
	}
	for _, e := range res.Entries {
		for i, name := range attributes {
			values[i], _ = strconv.ParseInt(e.GetEqualFoldAttributeValue(name), 10, 64)
		}
	}
	return values, nil
}
