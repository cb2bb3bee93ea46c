package httpd

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/header"
	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
)

const (
	// The bodies of one account's requests may have maxBody together, and those of all accounts twice as much. Bodies up to
	// smallBody may exceed each share by smallReserve, so that large uploads that stall do not stop ordinary mail.
	smallBody, smallReserve = 1 << 20, 8 << 20

	// bodyGrowth is how many copies of a body are in memory while it is decoded and composed.
	bodyGrowth = 4
	// itemCost is the memory for one address, header field or attachment, in octets.
	itemCost = 1 << 10
	// usualItems is the memory for the items of an ordinary message. A request waits for it together with that
	// of its body, because a claim that grows later does not wait.
	usualItems = 256 << 10
	// headerGrowth is what an octet of the header of a raw message can become: four octets make an address.
	headerGrowth = 48
)

// underWay counts the octets of the bodies of all requests, after decompression.
type underWay struct {
	mu        sync.Mutex
	all       int64
	byAccount map[string]int64
}

// add counts octets, and returns the sums of the account and of all accounts.
func (u *underWay) add(account string, n int64) (own, all int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.addLocked(account, n)
}

// grow adds octets to a body of some size if they fit into the shares. Otherwise the whole body stops
// counting in the same step, because requests that overlap could all refuse each other.
func (u *underWay) grow(account string, size, octets, share int64) (fits bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	own, all := u.addLocked(account, octets)
	fits = own <= share && all <= 2*share
	if !fits {
		u.addLocked(account, -size-octets)
	}
	return fits
}

func (u *underWay) addLocked(account string, n int64) (own, all int64) {
	u.all += n
	if u.byAccount[account] += n; u.byAccount[account] == 0 {
		delete(u.byAccount, account)
	}
	return u.byAccount[account], u.all
}

// body is the body of a request. A large one is collected in a file, so a slow client holds no memory.
type body struct {
	content  *draft.Body
	underWay *underWay
	account  string
	size     int64 // as it is counted
	broken   error // why the file could not be written
}

func (b *body) Write(p []byte) (int, error) {
	if refusal := b.count(int64(len(p))); refusal != nil {
		return 0, refusal
	}
	_, b.broken = b.content.Write(p)
	return len(p), b.broken
}

func (b *body) count(octets int64) *failure {
	size := b.size + octets
	if size > maxBody {
		return tooLarge()
	}
	share := int64(maxBody)
	if size <= smallBody {
		share += smallReserve
	}
	if !b.underWay.grow(b.account, b.size, octets, share) {
		b.size = 0
		return unavailable("Too many large requests are under way; try again later")
	}
	b.size = size
	return nil
}

func (b *body) release() {
	b.underWay.add(b.account, -b.size)
	b.content.Close()
}

// collect reads the whole body.
func (c *call) collect(from io.Reader) *failure {
	_, err := io.CopyBuffer(c.body, from, make([]byte, 16<<10))
	if refusal, refused := errors.AsType[*failure](err); refused {
		return refusal
	}
	if c.body.broken != nil {
		return notHeld(c.body.broken)
	}
	if err != nil {
		return unavailable("The body did not arrive in full; try again")
	}
	return nil
}

// reserve claims the memory in which the body that was collected is decoded and composed.
func (c *call) reserve(ctx context.Context) *failure {
	room, err := c.memory.Take(ctx, budget.SignedIn, c.account, bodyGrowth*c.body.size+usualItems)
	if err != nil {
		return busy()
	}
	c.room = room
	return nil
}

// itemsWeight estimates the memory that composing takes beyond the copies of the body.
func itemsWeight(req *submissionv1.SendRequest) int64 {
	items := len(req.GetTo()) + len(req.GetCc()) + len(req.GetBcc()) + len(req.GetReplyTo()) + len(req.GetHeaders()) + len(req.GetAttachments())
	return int64(items*itemCost + min(len(headOf(req.GetRaw())), header.MaxSize)*headerGrowth)
}
