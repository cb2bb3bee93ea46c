package directory

import (
	"fmt"
	"maps"
	"time"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	// A new record gets its TTL, within these bounds, to reach secondary servers and caches.
	minSpread = time.Hour
	maxSpread = 24 * time.Hour
	// elsewhere is how long signed mail may wait in the queues of others.
	elsewhere = 7 * 24 * time.Hour
	// keyClockSlack is how far the times that a node writes into a key may be from the member's clock.
	keyClockSlack = 5 * time.Minute
)

// KeySpread is how long a key waits in the state "seen" when its record has this TTL.
func KeySpread(ttl time.Duration) time.Duration { return min(max(ttl, minSpread), maxSpread) }

// KeyRetirement is how long the record of a retired key must stay in DNS, because mail that it has
// signed may wait in our queues and then in those of others.
func (c *Configuration) KeyRetirement() time.Duration {
	var longest time.Duration
	for _, v := range c.VirtualServers() {
		t := Retry(v.Spec.GetRetry())
		longest = max(longest, t.Expiration, t.HighExpiration, t.LowExpiration)
	}
	return longest + elsewhere
}

// KeyIsDue reports whether a key has waited long enough in its state.
func KeyIsDue(k *directoryv1.DKIMKey, now time.Time) bool {
	at, _ := time.Parse(time.RFC3339, k.GetDue()) // without one there is nothing to wait for
	return !now.Before(at)
}

// JudgeKeySteps says why a node may not make changes of DKIM keys without an administrator. A node
// may carry on a rotation that an administrator has begun. It may neither choose a key nor shorten a wait.
func JudgeKeySteps(conf *Configuration, changes []Change, now time.Time) error {
	before := map[string]*directoryv1.DKIMKey{}
	for _, k := range conf.DKIMKeys() {
		before[k.Name] = k.Spec
	}
	after := maps.Clone(before)
	for _, ch := range changes {
		after[ch.Key().Name] = ch.After.GetDkimKey()
	}
	for _, ch := range changes {
		was, is := ch.Before.GetDkimKey(), ch.After.GetDkimKey()
		switch {
		case was == nil || ch.After != nil && !sameKey(was, is):
			return fmt.Errorf("only the state of an existing key may change, and %s would be another key", ch.Key())
		case !isNextStep(was, is, signers(before, was) > 0, now):
			return fmt.Errorf("%s is in the state %s, and this step is not its next one or is not due yet", ch.Key(), KeyStateName(was.GetState()))
		case is != nil && !waitsInFull(conf, is, now):
			return fmt.Errorf("the times in %s do not fit its state; check the clocks of the node and of the members of etcd", ch.Key())
		case is.GetState() == KeyRetired && signers(after, is) == 0:
			return fmt.Errorf("%s would retire without a successor", ch.Key())
		case is.GetState() == KeySigning && signers(after, is) > 1:
			return fmt.Errorf("%s would sign beside the key that it replaces", ch.Key())
		}
	}
	return nil
}

// sameKey reports whether two keys differ only in their state and in what follows from it.
func sameKey(was, is *directoryv1.DKIMKey) bool {
	was = proto.CloneOf(was)
	was.State = is.GetState()
	was.Since = is.GetSince()
	was.Due = is.GetDue()
	if Destroyed(was) {
		was.PrivateKey = ""
	}
	return proto.Equal(was, is)
}

// signers counts the keys that sign for the domain of k, with its type.
func signers(keys map[string]*directoryv1.DKIMKey, k *directoryv1.DKIMKey) (n int) {
	for _, other := range keys {
		if other.GetState() == KeySigning && DomainKey(other.GetDomain()) == DomainKey(k.GetDomain()) && KeyType(other) == KeyType(k) {
			n++
		}
	}
	return n
}

// isNextStep knows the steps of a rotation. is is nil for a deletion, and replaces says whether
// another key signs for the domain now.
func isNextStep(was, is *directoryv1.DKIMKey, replaces bool, now time.Time) bool {
	to := is.GetState()
	switch was.GetState() {
	case KeyNext:
		return to == KeySeen || to == KeySigning && !replaces
	case KeySeen:
		return to == KeyNext || to == KeySigning && (!replaces || KeyIsDue(was, now))
	case KeySigning:
		return to == KeyRetired
	case KeyRetired, KeyRevoked:
		return is == nil && KeyIsDue(was, now)
	}
	return false
}

// waitsInFull reports whether a key enters its state now, and stays for as long as the state demands.
func waitsInFull(conf *Configuration, k *directoryv1.DKIMKey, now time.Time) bool {
	within := func(text string, least, most time.Duration) bool {
		at, err := time.Parse(time.RFC3339, text)
		return err == nil && at.Sub(now) >= least-keyClockSlack && at.Sub(now) <= most+keyClockSlack
	}
	switch {
	case !within(k.GetSince(), 0, 0):
		return false
	case k.GetState() == KeySeen:
		return within(k.GetDue(), minSpread, maxSpread)
	case k.GetState() == KeyRetired:
		return within(k.GetDue(), conf.KeyRetirement(), conf.KeyRetirement())
	}
	return k.GetDue() == ""
}
