package stories

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/standin"
)

// command is one line of a story, which is read from left to right.
type command struct {
	t     *testing.T
	line  string
	words []string
}

func (c *command) require(ok bool) {
	if !ok {
		c.t.Fatalf("cannot read %q; doc.go lists the commands", c.line)
	}
}

// has consumes a phrase if it comes next.
func (c *command) has(phrase string) bool {
	words := strings.Fields(phrase)
	if len(words) > len(c.words) || !slices.Equal(c.words[:len(words)], words) {
		return false
	}
	c.words = c.words[len(words):]
	return true
}

func (c *command) word() string {
	c.require(len(c.words) > 0)
	word := c.words[0]
	c.words = c.words[1:]
	return word
}

// rest returns the words up to the end of the line, or up to the & that begins another change.
func (c *command) rest() string {
	end := slices.Index(c.words, "&")
	if end < 0 {
		end = len(c.words)
	}
	text := strings.Join(c.words[:end], " ")
	c.words = c.words[end:]
	return text
}

func (c *command) number() int {
	n, err := strconv.Atoi(c.word())
	c.require(err == nil && n > 0)
	return n
}

func (c *command) duration() time.Duration {
	d, err := time.ParseDuration(c.word())
	c.require(err == nil)
	return d
}

// do performs a command. The nodes start at the first that is no setting.
func (w *world) do(line string) {
	c := &command{w.t, line, strings.Fields(line)}
	if w.relays == nil && !w.configure(c) && !w.edit(c) {
		w.start()
	}
	if w.relays != nil {
		w.act(c)
		w.wait(0)
	}
	c.require(len(c.words) == 0)
}

// configure reads the settings that only the beginning of a story can have.
func (w *world) configure(c *command) bool {
	switch {
	case c.has("reviews"):
		w.reviews = true
	case c.has("organization"):
		w.organization = c.rest()
	case c.has("diagnosis"):
		w.diagnosis = true
	case c.has("node"):
		w.nodes = append(w.nodes, c.word())
	case c.has("site"):
		name := c.word()
		w.nodes, w.sites = append(w.nodes, name), append(w.sites, name)
	case c.has("mx"):
		w.exchangers = strings.Fields(c.rest())
	case c.has("dns"):
		name := c.word()
		w.names[name] = strings.Fields(c.rest())
	default:
		return false
	}
	return true
}

func (w *world) act(c *command) {
	switch {
	case w.edit(c):
		w.publish()
	case w.operate(c):
	case c.has("mail"):
		w.mail(c)
	case c.has("restart"):
		node := 0
		if len(c.words) > 0 {
			node = w.nodeOf(c)
		}
		w.restart(node)
	case c.has("stop"):
		w.relays[w.nodeOf(c)].stop()
	case c.has("reports"):
		w.reports = true
	case c.has("client"):
		w.client.Store(int32(c.number()))
	case c.has("wait up to"):
		for end := time.Now().Add(c.duration()); time.Now().Before(end) && w.journal.pending() != nil; {
			w.wait(min(10*time.Second, time.Until(end)))
		}
	case c.has("wait"):
		w.wait(c.duration())
	case c.has("host"):
		instruct(w.host(c.word()), c)
	case c.has("graph replies"):
		replies := []standin.GraphError{{Status: c.number(), Code: c.word(), Sends: c.has("and sends")}}
		if c.has("retry-after") {
			replies[0].RetryAfter = c.word()
		}
		if c.has("always") {
			replies = slices.Repeat(replies, 10_000)
		}
		w.microsoft.graph.Fail(replies...)
	case c.has("graph recovers"):
		w.microsoft.graph.Fail()
	case c.has("graph denies"):
		w.microsoft.graph.AssignRole(false)
	case c.has("graph permits"):
		w.microsoft.graph.AssignRole(true)
	case c.has("secret expires"):
		w.microsoft.tokens.Refuse(standin.SecretExpired)
	case c.has("secret works"):
		w.microsoft.tokens.Refuse(nil)
	case c.has("password"):
		w.setPassword(c.word())
	case c.has("status"):
		c.require(w.diagnosis)
		w.noteStatus(w.status(), c.has("in full"))
	case c.has("fixes"):
		for _, a := range w.relays[0].Queues.Alarms() {
			w.journal.add(event{text: a.Text + "; fix: " + a.Cure})
		}
	}
}

// mail lets time pass after each message, so that the random parts of their IDs never decide their order.
func (w *world) mail(c *command) {
	count, gap, d := 1, 100*time.Millisecond, draft{from: usualSender}
	if slices.Contains(c.words, "every") {
		count = c.number()
		c.require(c.has("every"))
		gap = c.duration()
	}
	if c.has("from") {
		d.from = strings.Trim(c.word(), "<>")
	}
	if c.has("to") {
		d.to = strings.Split(c.word(), ",")
	}
	if c.has("at") {
		d.node = w.nodeOf(c)
	}
	d.large, d.urgent = c.has("large"), c.has("urgent")
	for range count {
		w.offer(d)
		w.wait(gap)
	}
}

func (w *world) nodeOf(c *command) int {
	node := slices.Index(w.nodes, c.word())
	c.require(node >= 0)
	return node
}

func instruct(h *host, c *command) {
	switch {
	case c.has("stops"):
		h.stop()
	case c.has("recovers"):
		h.recover()
	case c.has("offers"):
		offered := security(slices.Index(offers, c.rest()))
		c.require(offered >= 0)
		h.offered.Store(&offered)
	default:
		c.require(c.has("at"))
		h.follow(ruleOf(h, c))
	}
}

func ruleOf(h *host, c *command) rule {
	where := stage(c.word())
	c.require(slices.Contains(stages, where))
	text, period, seen := "", 1, 0
	if c.has("for") {
		text = c.word()
	}
	once := c.has("once")
	if c.has("every") {
		period = c.number()
	}
	var r reaction
	if c.has("waits") {
		r.wait = c.duration()
	} else if c.has("hangs") {
		r.until = h.recovered
	}
	r.keeps = c.has("accepts and")
	r.disconnects = c.has("disconnects")
	if c.has("replies") {
		r.reply = c.rest()
	}
	return func(at stage, about string) reaction {
		if at != where || !strings.Contains(about, text) {
			return reaction{}
		}
		if seen++; once && seen > 1 || seen%period != 0 {
			return reaction{}
		}
		return r
	}
}
