package track

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// traffic makes up the events of a node that has mailboxes, talks to the Internet, and exchanges mail
// with other nodes. The organisation has 20,000 people, who correspond with two million addresses in
// 100,000 domains. The events have the fields and the texts that a node writes.
type traffic struct {
	*rand.Rand
	domains  *rand.Zipf
	now      time.Time
	gap      time.Duration // between two messages, on average
	waiting  []mail.Event
	messages int
}

func newTraffic(seed uint64, from time.Time, gap time.Duration) *traffic {
	r := rand.New(rand.NewPCG(seed, 0))
	return &traffic{Rand: r, domains: rand.NewZipf(r, 1.1, 2, 100_000), now: from, gap: gap}
}

const (
	hexDigits = "0123456789abcdef"
	letters   = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+_"
)

func (g *traffic) text(alphabet string, n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = alphabet[g.IntN(len(alphabet))]
	}
	return string(b)
}

// word is the same pronounceable word for the same number.
func word(n uint64) string {
	h := hashEnd(hashStep(hashStep(hashBasis, n), 1) * 0x9e3779b97f4a7c15)
	var b []byte
	for syllables := 2 + h%3; syllables > 0; syllables-- {
		h /= 3
		b = append(b, "bcdfghjklmnprstvwz"[h%18], "aeiou"[h/18%5])
		h /= 90
	}
	return string(b)
}

func (g *traffic) colleague() string {
	n := g.Uint64N(20_000)
	return word(n%700) + "." + word(1000+n) + "@corp.example"
}

// stranger returns an address, its domain and that domain's number.
func (g *traffic) stranger() (address, domain string, site uint64) {
	site = g.domains.Uint64()
	domain = word(100_000+site) + []string{".com", ".com", ".net", ".de", ".org", ".co.uk"}[site%6]
	n := site<<20 + g.Uint64N(10+400_000/(1+site*site))
	return word(n%5000) + "." + word(n) + "@" + domain, domain, site
}

func (g *traffic) host(domain string, site uint64) string {
	n := site*2654435761 + g.Uint64N(2+200/(1+site))
	return fmt.Sprintf("mx%d.%s [%d.%d.%d.%d]", n%251, domain, 1+n>>24%222, n>>16%256, n>>8%256, n%256)
}

// messageID has the forms of Gmail, Exchange Online, Thunderbird, Amazon SES and Postfix.
func (g *traffic) messageID(domain string) string {
	uuid := func() string {
		s := g.text(hexDigits, 32)
		return s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
	}
	switch g.IntN(5) {
	case 0:
		return "CA" + g.text(letters, 49) + "@mail.gmail.com"
	case 1:
		server := "AM" + g.text("0123456789", 1) + "PR07MB" + g.text("0123456789", 4)
		return server + strings.ToUpper(g.text(hexDigits, 25)) + "@" + server + ".eurprd07.prod.outlook.com"
	case 2:
		return uuid() + "@" + domain
	case 3:
		return "0102019" + g.text(hexDigits, 9) + "-" + uuid() + "-000000@eu-west-1.amazonses.com"
	}
	return g.now.Format("20060102150405.") + strings.ToUpper(g.text(hexDigits, 11)) + "@mail." + domain
}

func (g *traffic) id() mail.ID {
	var random [10]byte
	for i := range random {
		random[i] = byte(g.Uint32())
	}
	return mail.NewID(g.now, random)
}

// accepted is the reply of Gmail, Exchange Online, Postfix or Exim.
func (g *traffic) accepted(e *mail.Event, site uint64) (status, reply string) {
	switch site % 4 {
	case 0:
		return "2.0.0", "250 2.0.0 OK  " + strconv.FormatInt(g.now.Unix(), 10) + " d9443c01a7336-" + g.text(hexDigits, 11) + "si" + g.text("0123456789", 11) + " - gsmtp"
	case 1:
		return "2.6.0", fmt.Sprintf("250 2.6.0 <%s> [InternalId=%d, Hostname=DB9PR07MB%d.eurprd07.prod.outlook.com] %d bytes in 0.%d, %d.%d KB/sec Queued mail for delivery",
			e.MessageID, g.Int64N(1e14), g.IntN(1e4), e.Size+g.Int64N(9000), g.IntN(1000), g.IntN(400), g.IntN(1000))
	case 2:
		return "2.0.0", "250 2.0.0 Ok: queued as " + strings.ToUpper(g.text(hexDigits, 11))
	}
	return "2.0.0", "250 OK id=1v" + g.text(letters[:62], 4) + "-0000000" + g.text(letters[:62], 4) + "-" + g.text(letters[:62], 4)
}

// step adds an event some time after the one before.
func (g *traffic) step(e *mail.Event, within time.Duration, kind mail.EventKind, source, peer, status, detail string) {
	e.At = e.At.Add(within/10 + time.Duration(g.Int64N(int64(within)))).Truncate(time.Microsecond)
	e.Kind = kind
	e.Source = source
	e.Peer = peer
	e.Status = status
	e.Detail = detail
	e.TLS = tlsOf(kind, peer)
	g.waiting = append(g.waiting, *e)
	e.Account = ""
	e.Table = 871
}

// tlsOf gives each outside host its own level. One in fifty has no TLS, and one in three is verified.
func tlsOf(kind mail.EventKind, peer string) mail.TLS {
	name, _, _ := strings.Cut(peer, " ")
	switch share := keyOf(0, name) % 50; {
	case kind == mail.EventRoute, kind == mail.EventDSN:
		return ""
	case kind == mail.EventDeliver:
		return mail.NoNetwork
	case name == "berlin-1":
		return "verified 1.3 cluster-ca berlin-1"
	case share == 0:
		return mail.ClearText
	case share < 17 && kind != mail.EventReceive:
		return mail.TLS("verified 1.3 mta-sts " + name)
	}
	return "encrypted 1.3"
}

func (g *traffic) message() {
	g.messages++
	g.now = g.now.Add(time.Duration(g.Int64N(2 * int64(g.gap))))
	e := mail.Event{At: g.now, ID: g.id(), Site: "paris", Size: 2000 + g.Int64N(1<<(12+g.IntN(9)))}
	e.Origin = e.ID
	address, domain, site := g.stranger()
	n := 1
	if g.IntN(10) == 0 {
		n += 1 + g.IntN(5)
	}
	share := g.IntN(100)
	if share >= 65 {
		g.outbound(&e, address, domain, site, n)
		return
	}
	for range n {
		e.Recipients = append(e.Recipients, g.colleague())
	}
	if share < 20 { // from another node
		e.Origin = g.id()
		e.Sender = g.colleague()
		e.MessageID = g.messageID("corp.example")
		g.step(&e, time.Millisecond, mail.EventReceive, "SMTP", "berlin-1", "", "")
	} else {
		if g.IntN(4) == 0 {
			address = "bounce-" + g.text(hexDigits, 16) + "@em." + domain
		}
		e.Sender, e.MessageID = address, g.messageID(domain)
		g.step(&e, time.Millisecond, mail.EventReceive, "SMTP", g.host(domain, site), "", "spf=pass dkim=pass dmarc=pass")
	}
	if share >= 50 { // to another node
		e.Connector = "paris-berlin"
		g.step(&e, 5*time.Millisecond, mail.EventRoute, "ROUTING", "berlin-1", "", "this server sends the connector's mail itself")
		g.step(&e, 50*time.Millisecond, mail.EventSend, "QUEUE", "berlin-1 [10.2.0.1]:25", "2.6.0",
			"250 2.6.0 <"+e.MessageID+"> [InternalId="+g.id().String()+"] Queued mail for delivery")
		return
	}
	g.step(&e, 5*time.Millisecond, mail.EventRoute, "ROUTING", "local delivery", "", "")
	g.step(&e, 20*time.Millisecond, mail.EventDeliver, "QUEUE", "local delivery", "2.1.5", "stored in the mailbox")
}

func (g *traffic) outbound(e *mail.Event, address, domain string, site uint64, n int) {
	e.Sender = g.colleague()
	e.MessageID = g.messageID("corp.example")
	e.Recipients = []string{address}
	for range n - 1 {
		e.Recipients = append(e.Recipients, word(g.Uint64N(1e6))+"@"+domain)
	}
	e.Account, _, _ = strings.Cut(e.Sender, "@")
	desk := hashEnd(uint64(keyOf(0, e.Sender)))
	g.step(e, time.Millisecond, mail.EventReceive, "SMTP", fmt.Sprintf("pc%d [10.1.%d.%d]", desk%65536, desk>>8%256, desk%256), "", "")
	e.Connector = "internet"
	g.step(e, 5*time.Millisecond, mail.EventRoute, "ROUTING", domain, "", "this server sends the connector's mail itself")
	host := g.host(domain, site) + ":25"
	switch share := g.IntN(100); {
	case share < 3:
		g.step(e, time.Second, mail.EventFail, "QUEUE", host, "5.1.1", "550 5.1.1 <"+address+">: Recipient address rejected: User unknown in virtual mailbox table")
		report := mail.Event{At: e.At, ID: g.id(), Linked: e.ID, Recipients: []string{e.Sender}, Size: 3000 + g.Int64N(2000)}
		report.Origin = report.ID
		report.MessageID = report.ID.String() + "@paris-1.corp.example"
		g.step(&report, time.Millisecond, mail.EventDSN, "DSN", "", "", "")
		report.Linked = mail.ID{}
		g.step(&report, 5*time.Millisecond, mail.EventRoute, "ROUTING", "local delivery", "", "")
		g.step(&report, 20*time.Millisecond, mail.EventDeliver, "QUEUE", "local delivery", "2.1.5", "stored in the mailbox")
		return
	case share < 8:
		g.step(e, time.Second, mail.EventDefer, "QUEUE", host, "4.2.0", "450 4.2.0 <"+address+">: Recipient address rejected: Greylisted")
		e.At = e.At.Add(10 * time.Minute)
	}
	status, reply := g.accepted(e, site)
	g.step(e, 2*time.Second, mail.EventSend, "QUEUE", host, status, reply)
}

// lines returns the next lines of the log, at least size octets, and their day. A new day ends them early.
func (g *traffic) lines(size int) (day string, b []byte) {
	b = make([]byte, 0, size+1<<20)
	for day = dayOf(g.now); len(b) < size && dayOf(g.now) == day; {
		for range 500 {
			g.message()
		}
		slices.SortFunc(g.waiting, func(a, b mail.Event) int { return a.At.Compare(b.At) })
		n := 0
		for ; n < len(g.waiting) && g.waiting[n].At.Before(g.now) && dayOf(g.waiting[n].At) <= day; n++ {
			b = appendRecord(b, &g.waiting[n])
		}
		g.waiting = slices.Delete(g.waiting, 0, n)
	}
	return day, b
}

// packed is the closed form of lines.
func packed(t interface{ Fatal(...any) }, lines []byte) []byte {
	var closed bytes.Buffer
	if err := pack(&closed, bytes.NewReader(lines), int64(len(lines)), func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	return closed.Bytes()
}
