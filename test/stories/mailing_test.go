package stories

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/mail"
)

var mailings = flag.Int("mailings", 40, "how many random mailings TestReportsTellEachSenderTheTruth draws")

const (
	shopSender = "web@shop.example"
	forever    = 1 << 20
)

// reader is a recipient, and how its host treats it.
type reader struct {
	address, notify string
	deferrals       int
	fails           bool
	replyLines      int
	takes           time.Duration
}

type circular struct {
	from    string
	readers []reader
}

// crash comes after a time, or at a point of a write to the spool, whichever is first.
type crash struct {
	after  time.Duration
	points int64
}

// mailing is a random case.
type mailing struct {
	circulars                    []circular     // m1, m2 and so on
	limits                       map[string]int // the fields of reports that are set
	shopIsDown, shopTakesBounces bool
	crashes                      []crash
}

// drawMailing gives a crowd one message with 1,000 long refusals, and one with 300 domains that ask for receipts.
func drawMailing(random *rand.Rand, crowd bool) mailing {
	m := mailing{limits: map[string]int{}, shopIsDown: random.IntN(6) == 0, shopTakesBounces: random.IntN(4) == 0}
	for _, field := range []string{"perSender", "perSource", "total"} {
		if random.IntN(4) == 0 && !crowd {
			m.limits[field] = 1 + random.IntN(5)
		}
	}
	add := func(from string, readers, domains int, draw func() reader) {
		l := circular{from: from}
		for i := range readers {
			r := draw()
			r.address = fmt.Sprintf("m%d.r%d@d%d.example.net", len(m.circulars)+1, i, i%domains)
			l.readers = append(l.readers, r)
		}
		m.circulars = append(m.circulars, l)
	}
	for range 1 + random.IntN(6) {
		prompt := random.IntN(2) == 0
		add(pick(random, "news@example.com", "joe@example.org", shopSender), 1+random.IntN(10), 1+random.IntN(8), func() reader {
			r := reader{
				notify: pick(random, "NEVER", "FAILURE", "SUCCESS", "DELAY", "SUCCESS,FAILURE", "SUCCESS,FAILURE", "SUCCESS,FAILURE,DELAY"),
				fails:  random.IntN(3) == 0, replyLines: pick(random, 0, 0, 14),
			}
			if !prompt {
				r.deferrals, r.takes = pick(random, 0, 0, 1, 2, forever), pick(random, 0, 0, time.Second, 20*time.Second)
			}
			return r
		})
	}
	if crowd {
		add("joe@example.org", 1000, 3, func() reader { return reader{notify: "FAILURE", fails: true, replyLines: 14} })
		add("joe@example.org", 300, 300, func() reader { return reader{notify: "SUCCESS,FAILURE", fails: random.IntN(10) == 0} })
	}
	for range random.IntN(4) {
		after := pick(random, 30*time.Millisecond, 30*time.Second, 25*time.Minute, 2*time.Hour)
		m.crashes = append(m.crashes, crash{time.Duration(random.Int64N(int64(after))), 1 + random.Int64N(60)})
	}
	return m
}

// replies is the rule by which the hosts treat the readers.
func (m *mailing) replies() rule {
	readers, tries := map[string]reader{}, map[string]int{}
	for _, l := range m.circulars {
		for _, r := range l.readers {
			readers[r.address] = r
		}
	}
	var mu sync.Mutex
	return func(at stage, about string) reaction {
		r, known := readers[about[strings.LastIndexByte(about, '>')+1:]]
		if at != atRcpt || !known {
			return reaction{}
		}
		mu.Lock()
		defer mu.Unlock()
		tries[r.address]++
		reply := func(code, status, text string) reaction {
			long := strings.Repeat(code+"-"+status+" "+strings.Repeat(r.address+" ", 16)+"\r\n", r.replyLines)
			return reaction{wait: r.takes, reply: long + code + " " + status + " " + text}
		}
		switch {
		case tries[r.address] <= r.deferrals:
			return reply("452", "4.2.2", "Mailbox full")
		case r.fails:
			return reply("550", "5.1.1", "No such user")
		}
		return reaction{wait: r.takes}
	}
}

// crasher stops a node as a kill does. The old node still runs for a moment, but hosts and its successor see nothing of that.
type crasher struct {
	*world
	bag     *postbag
	points  atomic.Int64
	crashed chan struct{}
	disk    *vfs.MemFS
	data    string
}

func (c *crasher) start() {
	c.points.Store(-1)
	c.crashed = make(chan struct{})
	c.bag.mu.Lock()
	c.bag.deaf = false
	c.bag.mu.Unlock()
	c.relays = []*relay{startRelay(c.world, firstNode, c.disk, c.data)}
}

// strike replaces disk and data with what the node has stored so far.
func (c *crasher) strike() {
	c.bag.mu.Lock()
	defer c.bag.mu.Unlock()
	if c.bag.deaf {
		return
	}
	c.bag.deaf = true
	c.disk = c.disk.CrashClone(vfs.CrashCloneCfg{})
	old := c.data
	c.data = c.t.TempDir()
	for _, name := range []string{"failed", "reports"} {
		if err := os.Rename(filepath.Join(old, name), filepath.Join(c.data, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			c.t.Error(err)
		}
	}
	close(c.crashed)
}

func (c *crasher) survive(at crash) {
	c.points.Store(at.points)
	select {
	case <-c.crashed:
	case <-time.After(at.after):
	}
	c.strike()
	c.relays[0].stop()
	c.wait(time.Second) // for data that is still on its way
	c.start()
}

// play returns what the hosts have got, and the recipients that are kept as failed mail.
func (m *mailing) play(t *testing.T) (_ *postbag, kept []string) {
	w := newWorld(t)
	var limits []string
	for field, n := range m.limits {
		limits = append(limits, fmt.Sprint(field, ": ", n))
	}
	w.organization = "postmaster: " + administrator + ", failedMail: {keep: true}, reports: {" + strings.Join(limits, ", ") + "}"
	w.moreObjects, w.virtualServer = relayDomain, "retry: {delayNotice: 1h, expiration: 3h}"
	senders := "'@shop.example'"
	if m.shopTakesBounces && !m.shopIsDown {
		senders += ", '<>'"
	}
	w.connectors = []connector{{"main", "smartHosts: [main.example]"}, {"shop", "smartHosts: [shop.example], senders: [" + senders + "]"}}
	c := &crasher{world: w, bag: w.collect("main", "shop"), disk: vfs.NewCrashableMem(), data: t.TempDir()}
	w.inSpool = func(string) error {
		if c.points.Add(-1) == 0 {
			c.strike()
		}
		return nil
	}
	w.host("main").follow(m.replies())
	w.host("shop").follow(m.replies())
	if m.shopIsDown {
		w.host("shop").stop()
	}
	c.start()
	w.wait(warmUp)
	for _, l := range m.circulars {
		d := draft{from: l.from, notify: map[string]string{}}
		for _, r := range l.readers {
			d.to, d.notify[r.address] = append(d.to, r.address), r.notify
		}
		w.submit(d)
	}
	for _, at := range m.crashes {
		c.survive(at)
	}
	w.wait(4 * time.Hour)
	node := w.relays[0]
	for _, q := range node.Queues.List() {
		if q.Messages > 0 {
			t.Errorf("%d messages are left in the queue %s", q.Messages, q.Name)
		}
	}
	ids, err := node.Failed.IDs(mail.ID{})
	must(t, err)
	for _, id := range slices.Collect(ids) {
		failed, err := node.Failed.Load(id)
		must(t, err)
		kept = append(kept, failed.Recipients()...)
	}
	return c.bag, kept
}

func TestReportsTellEachSenderTheTruth(t *testing.T) {
	for seed := range testsize.Cases(*mailings) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			m := drawMailing(rand.New(rand.NewPCG(uint64(seed), 2)), seed%20 == 0)
			simulate(t, func(t *testing.T) {
				bag, kept := m.play(t)
				judgeReports(t, &m, bag, kept)
			})
			if t.Failed() {
				t.Logf("limits %v, crashes %v, the shop is down: %v", m.limits, m.crashes, m.shopIsDown)
			}
		})
	}
}
