package httpd

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// markAt is where the account's mark begins in an ID. The time and six random octets come before it.
const markAt = 12

// newID returns the ID for a message of the account. Its mark lets any node see that the account was given this ID, even if all
// records of the message are gone.
func (c *call) newID(now time.Time) mail.ID {
	var random [10]byte
	rand.Read(random[:]) // never fails, see crypto/rand
	return c.marked(mail.NewID(now, random))
}

// wasGiven reports whether an ID has the account's mark. The IDs from older nodes and from SMTP have none.
func (c *call) wasGiven(id mail.ID) bool { return c.marked(id) == id }

// marked puts the account's mark into an ID. The mark has a key, because recipients see the ID in the Received field, and could
// otherwise try out names of accounts.
func (c *call) marked(id mail.ID) mail.ID {
	key := c.organization()
	mac := hmac.New(sha256.New, key[:])
	mac.Write(id[:markAt])
	mac.Write([]byte(c.account))
	copy(id[markAt:], mac.Sum(nil))
	return id
}
