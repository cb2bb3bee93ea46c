package resolve

import (
	"sync"
	"time"

	"github.com/miekg/dns"
)

// The cache counts octets as well as answers, because strangers choose the names that SPF, DKIM
// and DMARC ask for, and how large the answers are.
const (
	cacheOctets  = 16 << 20
	answerOctets = cacheOctets / 256 // a larger answer is used and not kept
)

type question struct {
	name string // with trailing dot, lower case
	kind uint16
}

// cache keeps answers until they expire. When it is full, expired answers go
// first, then any: DNS can be asked again.
type cache struct {
	mu     sync.Mutex
	size   int // how many answers it may keep
	octets int // of those that it keeps
	kept   map[question]cached
}

type cached struct {
	answer
	octets int
}

// footprint estimates from above how much memory an answer holds. That can be many times its size
// in DNS: each string has a header, and the library writes an odd octet as four.
func footprint(q question, a answer) int {
	const perAnswer, perRecord, perString = 400, 100, 32
	n := perAnswer + len(q.name) + len(a.name)
	for _, rr := range a.records {
		n += perRecord + 2*len(rr.Header().Name)
		if t, ok := rr.(*dns.TXT); ok {
			n += perString*len(t.Txt) + 2*dns.Len(rr)
		} else {
			n += 4 * dns.Len(rr)
		}
	}
	return n
}

func newCache(size int) *cache { return &cache{size: size, kept: map[question]cached{}} }

func (c *cache) get(q question, now time.Time) (answer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k, ok := c.kept[q]
	return k.answer, ok && now.Before(k.until)
}

func (c *cache) put(q question, a answer, now time.Time) {
	octets := footprint(q, a)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(q)
	if octets > answerOctets {
		return
	}
	for len(c.kept) >= c.size || c.octets+octets > cacheOctets {
		c.evict(now)
	}
	c.kept[q] = cached{a, octets}
	c.octets += octets
}

func (c *cache) drop(q question) {
	c.octets -= c.kept[q].octets
	delete(c.kept, q)
}

func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.kept)
	c.octets = 0
}

// sample bounds the work of one eviction.
const sample = 64

// evict drops the expired answers of a sample, or else its largest one. A flood of large answers
// so displaces itself, and not the hosts that mail goes to.
func (c *cache) evict(now time.Time) {
	before := len(c.kept)
	looked := 0
	most := 0
	var largest question
	for q, k := range c.kept {
		if !now.Before(k.until) {
			c.drop(q)
		} else if k.octets > most {
			largest = q
			most = k.octets
		}
		if looked++; looked == sample {
			break
		}
	}
	if len(c.kept) == before {
		c.drop(largest)
	}
}
