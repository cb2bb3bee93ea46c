package ldap

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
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
	// failed has the wrong passwords that this process has tried for an account since the last right one.
	failed map[digest]failures
}

// failures counts wrong passwords as Active Directory does: it forgets them all after a quiet time.
type failures struct {
	count int64
	last  time.Time
}

type digest [sha256.Size]byte

type refusedUntil struct {
	err   error
	until time.Time
}

// maxVerdicts bounds each of the maps to a few megabytes.
const maxVerdicts = 50_000

func newVerdicts() *verdicts {
	v := &verdicts{proven: map[digest]digest{}, refused: map[digest]refusedUntil{}, failed: map[digest]failures{}}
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
	who := v.digest(account)
	key := v.digest(account, stamp, password)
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
		delete(v.failed, who)
	} else if lasts > 0 {
		putBounded(v.failed, who, failures{v.failed[who].count + 1, time.Now()})
		putBounded(v.refused, key, refusedUntil{err, time.Now().Add(lasts)})
		if proven {
			delete(v.proven, who)
		}
	}
	return err
}

// failuresOf returns how many wrong passwords this process has tried for an account without a pause as long as window.
func (v *verdicts) failuresOf(account string, window time.Duration) int64 {
	who := v.digest(account)
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.failed[who].last) > window {
		delete(v.failed, who)
	}
	return v.failed[who].count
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
// domain's policy; fine-grained password policies are hidden from ordinary accounts. Where the domain's count of
// failures is hidden too, it goes by those of this process.
func (c *conn) spare(u User, own *verdicts, now time.Time) error {
	if !u.activeDirectory {
		return nil
	}
	counted, err := c.numbers(u.entry.DN, "badPwdCount", "badPasswordTime")
	if err != nil || counted[0] == 0 {
		return err
	}
	threshold, window, err := c.lockoutPolicy(u)
	if err != nil || threshold <= 0 {
		return err
	}
	if counted[0] == unseen {
		if own.failuresOf(u.DN, window) >= blindShare(threshold) {
			return errNearLock
		}
		return nil
	}
	quiet := now.Sub(time.Unix(counted[1]/stepsPerSecond-secondsBefore1970, 0))
	if counted[0]+1 >= threshold && quiet <= window {
		return errNearLock
	}
	return nil
}

// blindShare is how many wrong passwords a process tries if it cannot see the domain's count. It leaves half of the
// failures to a second process, but allows one typing mistake wherever that cannot lock the account.
func blindShare(threshold int64) int64 {
	safe := threshold - 1
	return max(safe/2, min(safe, 2), 1)
}

// lockoutPolicy returns after how many failures the domain locks an account, and when it forgets them.
func (c *conn) lockoutPolicy(u User) (threshold int64, window time.Duration, err error) {
	const strictThreshold, usualWindow = 3, 30 * time.Minute
	root, _ := domainOf(u.entry.DN)
	policy, err := c.numbers(root, "lockoutThreshold", "lockOutObservationWindow")
	if err != nil {
		return 0, 0, err
	}
	if policy[0] == unseen && u.StateHidden() {
		return strictThreshold, usualWindow, nil
	}
	const longest = int64(365 * 24 * time.Hour / time.Second) // "never" does not fit into a Duration
	return policy[0], time.Duration(min(-(policy[1]/stepsPerSecond), longest)) * time.Second, nil
}

// unseen stands for a number that an entry lacks, or that the account may not see.
const unseen = -1

// numbers reads attributes of one entry.
func (c *conn) numbers(dn string, attributes ...string) ([]int64, error) {
	values := slices.Repeat([]int64{unseen}, len(attributes))
	res, err := c.ask(dn, goldap.ScopeBaseObject, anything, attributes)
	if errors.Is(err, errMissing) {
		return values, nil
	} else if err != nil {
		return nil, err
	}
	for _, e := range res.Entries {
		for i, name := range attributes {
			if n, err := strconv.ParseInt(e.GetEqualFoldAttributeValue(name), 10, 64); err == nil {
				values[i] = n
			}
		}
	}
	return values, nil
}
