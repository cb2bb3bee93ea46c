package vserver

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"sync"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file remembers successful checks of Accounts' passwords. A program that opens a connection for each message
// would otherwise cost the node nearly as much in hashes as in mail.

const (
	// passwordCacheLifetime is short, because anyone who can read the node's memory can test guesses against a digest
	// much faster than against the stored keys.
	passwordCacheLifetime = 5 * time.Minute
	// passwordSweepInterval is how long an expired digest can stay in memory.
	passwordSweepInterval = time.Minute
	// maxCachedPasswords take about 1.5 MB.
	maxCachedPasswords = 10_000
)

// passwordCache knows only that a password matches certain stored keys. That fact cannot become false, so no change
// of an Account has to reach the cache. It is safe for many goroutines.
type passwordCache struct {
	secret [32]byte
	// verify is the slow check. Tests count its calls.
	verify func(keys *directoryv1.ScramKeys, password string) bool

	mu sync.Mutex
	// entries is indexed by the digest of the keys alone. The time of a lookup thus does not depend on the password,
	// and a user cannot fill the map with the many spellings that SASLprep allows for one password.
	entries map[passwordDigest]cachedPassword
}

type passwordDigest [sha256.Size]byte

type cachedPassword struct {
	digest  passwordDigest
	expires time.Time
}

func newPasswordCache() *passwordCache {
	c := &passwordCache{verify: directory.VerifyPassword, entries: map[passwordDigest]cachedPassword{}}
	rand.Read(c.secret[:]) // never fails, says crypto/rand
	return c
}

// accepts reports whether an Account, which is nil for an unknown name, is enabled and has this password. Only an
// acceptance can be quick. The caller must have asked smtpd.Conn.Guess, which also counts the guess of a client that
// hangs up when no quick answer comes.
func (c *passwordCache) accepts(account *directoryv1.Account, password string) bool {
	keys := account.GetKeys()
	index := c.digest(keys, "")
	digest := c.digest(keys, password)
	// A quick refusal of a locked Account would tell that the guess was right.
	enabled := !account.GetDisabled()
	if enabled && c.has(index, digest) {
		return true
	}
	matches := c.verify(keys, password)
	if !matches || !enabled {
		return false
	}
	c.remember(index, digest)
	return true
}

// digest covers all inputs of the slow check. Each part follows its length, so that no byte can pass for one of the
// next part.
func (c *passwordCache) digest(keys *directoryv1.ScramKeys, password string) passwordDigest {
	mac := hmac.New(sha256.New, c.secret[:])
	mac.Write(binary.BigEndian.AppendUint32(nil, uint32(keys.GetIterations())))
	for _, part := range [][]byte{keys.GetSalt(), keys.GetStoredKey(), keys.GetServerKey(), []byte(password)} {
		mac.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part))))
		mac.Write(part)
	}
	return passwordDigest(mac.Sum(nil))
}

func (c *passwordCache) has(index, digest passwordDigest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[index]
	return hmac.Equal(e.digest[:], digest[:]) && time.Now().Before(e.expires)
}

// remember drops any one entry of a full cache, which costs its user only one more hash.
func (c *passwordCache) remember(index, digest passwordDigest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.entries[index]; !known && len(c.entries) >= maxCachedPasswords {
		for other := range c.entries {
			delete(c.entries, other)
			break
		}
	}
	c.entries[index] = cachedPassword{digest, time.Now().Add(passwordCacheLifetime)}
}

// forgetExpired keeps an idle node from holding digests for ever.
func (c *passwordCache) forgetExpired() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(c.entries, func(_ passwordDigest, e cachedPassword) bool { return !now.Before(e.expires) })
}
