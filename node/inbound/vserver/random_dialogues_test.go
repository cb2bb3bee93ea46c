package vserver

import (
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/node/border/milter"
	mt "github.com/postroad/postroad/node/border/milter/miltertest"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
)

var update = flag.Bool("update", false, "write the golden files")

const (
	recordedDialogues   = "testdata/random-dialogues.golden"
	randomOrganisations = 500
	visitsOfEach        = 10
)

// TestRandomDialogues pins the order in which settings refuse. For each command it compares the
// reply, the log, the delay, and the questions to DNS and to milters with a recording.
//
// The recording has a line for each dialogue, with a word for each command. The word consists of the
// keys of the command's facts, and the legend at the end of the file gives the fact of each key.
func TestRandomDialogues(t *testing.T) {
	all := randomDialogues(t)
	legend := map[string]string{}
	var lines []string
	for _, d := range all {
		lines = append(lines, d.line(t, legend))
	}
	if *update {
		text := strings.Join(lines, "\n") + "\n\n"
		for _, key := range slices.Sorted(maps.Keys(legend)) {
			text += key + " " + legend[key] + "\n"
		}
		if err := os.WriteFile(recordedDialogues, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	recorded := readRecording(t, legend)
	if len(recorded) != len(lines) {
		t.Fatalf("%d dialogues are recorded, want %d", len(recorded), len(lines))
	}
	different := 0
	for i, d := range all {
		if lines[i] == recorded[i] {
			continue
		}
		different++
		if different == 1 {
			t.Errorf("dialogue %d:\n%s\nwant\n%s\nclient: %+v\nsettings:\n%s", i+1, spelled(lines[i], legend), spelled(recorded[i], legend), d.visit, d.settings)
		}
	}
	if different > 0 {
		t.Errorf("%d of %d dialogues differ from the recording", different, len(all))
	}
	wantEveryRefusal(t, all)
}

// wantEveryRefusal keeps the dialogues from passing because a setting never has its turn. It also
// checks the name that the log and message tracking give to the setting of each refusal.
func wantEveryRefusal(t *testing.T, all []dialogue) {
	seen := map[string]int{}
	number := regexp.MustCompile(`\d+`)
	for i, d := range all {
		for _, x := range d.exchanges {
			if x.reason == "" {
				continue
			}
			seen[strings.TrimSpace(x.command+" "+x.reason+" "+number.ReplaceAllString(x.logged, "N"))]++
			if x.tracked != x.logged {
				t.Fatalf("dialogue %d: %s: tracking names the setting %q, and the log %q", i+1, x.facts[0], x.tracked, x.logged)
			}
		}
	}
	want := strings.Split(everyRefusal, "\n")
	for _, refusal := range want {
		if seen[refusal] == 0 {
			t.Errorf("no dialogue has the refusal %q", refusal)
		}
	}
	for _, refusal := range slices.Sorted(maps.Keys(seen)) {
		if !slices.Contains(want, refusal) {
			t.Errorf("unexpected refusal: %s", refusal)
		}
	}
}

// everyRefusal has a line with the command, the reason and the setting for each kind of refusal.
const everyRefusal = `CONNECT connection_control connectionControl
CONNECT connection_control preset
CONNECT dns connectionControl
CONNECT dns preset
CONNECT drained drain
CONNECT not_in_clients clients
CONNECT paused state
CONNECT rate_limit rateLimits
MAIL auth_required authentication.required
MAIL back_pressure
MAIL directory
MAIL dns senderPolicy.refuseOwnDomains
MAIL drained drain
MAIL mail_rule MailRule by-client
MAIL mail_rule MailRule by-sender
MAIL message_filter MessageFilter blank
MAIL message_filter MessageFilter spam
MAIL milter milters[scan]
MAIL null_mx senderPolicy.refuseNullMx
MAIL own_domain senderPolicy.refuseOwnDomains
MAIL paused state
MAIL rate_limit rateLimits
MAIL second_copy secondCopy
MAIL send_as sendAs
MAIL session_size limits.maxSessionSize
MAIL tls_required tls.required
RCPT block_list blockLists
RCPT check checks[N]
RCPT directory
RCPT dns relay
RCPT dns relay.only
RCPT hopeless_recipient precheck
RCPT mail_rule MailRule by-recipient
RCPT milter milters[scan]
RCPT rate_limit rateLimits
RCPT recipient_filter recipientFilter.refused
RCPT relay relay
RCPT relay relay.only
RCPT sender_routing relay
RCPT unknown_recipient SRS
RCPT unknown_recipient recipientFilter.acceptUnknown
DATA check checks[N]
END check checks[N]
END directory
END dmarc senderAuthentication
END dns senderAuthentication
END hopeless_recipient precheck
END mail_rule MailRule by-subject
END message_filter MessageFilter spam
END milter milters[scan]
END send_as sendAs`

func randomDialogues(t *testing.T) (all []dialogue) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range randomOrganisations {
			d := dice(seed)
			settings, other := randomSettings(&d), randomSettings(&d)
			s := newStage(t, settings, other)
			for range visitsOfEach {
				v := randomVisit(&d)
				all = append(all, dialogue{strings.TrimSuffix(settings, fixedObjects), v, s.play(v)})
			}
			s.v.engine.Close()
			s.milter.Restart()
		}
	})
	return all
}

type dialogue struct {
	settings  string
	visit     visit
	exchanges []exchange
}

// exchange is one command with all that it has caused. The command END is the end of the content.
type exchange struct {
	command string
	reason  string // of the refusal, as the log has it
	facts   []string
	// The log and message tracking each name the setting that has refused.
	logged, tracked string
}

// line is the dialogue as it is recorded. It adds its facts to the legend.
func (d dialogue) line(t *testing.T, legend map[string]string) string {
	var words []string
	for _, x := range d.exchanges {
		var keys []string
		for _, fact := range x.facts {
			key := keyOf(fact)
			if other, taken := legend[key]; taken && other != fact {
				t.Fatalf("%q and %q have the same key", fact, other)
			}
			legend[key] = fact
			keys = append(keys, key)
		}
		words = append(words, strings.Join(keys, "+"))
	}
	return strings.Join(words, " ")
}

// keyOf depends on the fact alone, so that a new fact changes no other line of the recording.
func keyOf(fact string) string {
	h := fnv.New32a()
	io.WriteString(h, fact)
	return strconv.FormatUint(uint64(h.Sum32()%(36*36*36*36)), 36)
}

// readRecording returns the line of each dialogue, and adds the recorded facts to the legend.
func readRecording(t *testing.T, legend map[string]string) []string {
	text, err := os.ReadFile(recordedDialogues)
	if err != nil {
		t.Fatal(err)
	}
	lines, facts, _ := strings.Cut(string(text), "\n\n")
	for line := range strings.Lines(facts) {
		key, fact, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		legend[key] = fact
	}
	return strings.Split(lines, "\n")
}

func spelled(line string, legend map[string]string) (text string) {
	for word := range strings.FieldsSeq(line) {
		for key := range strings.SplitSeq(word, "+") {
			text += "\t" + legend[key]
		}
		text += "\n"
	}
	return text
}

// stage is a virtual server whose clients, directory, DNS and milter are in memory.
type stage struct {
	t               *testing.T
	v               *virtual
	settings, other *book
	book            *book // has one of the two
	dns             *zone
	milter          *mt.Filter
	tray            *tray
	log             *observer.ObservedLogs
	refusal         mail.Event // the last one that message tracking was told of

	visit     visit
	troubles  []string
	heard     int // octets of the milter's record that earlier commands have caused
	exchanges []exchange
}

func newStage(t *testing.T, settings, other string) *stage {
	s := &stage{t: t, settings: &book{}, other: &book{}, book: &book{}, milter: &mt.Filter{}, tray: &tray{}}
	s.settings.set(t, settings)
	s.other.set(t, other)
	s.book.conf = s.settings.conf
	s.dns = &zone{
		ptr:  map[string][]string{"198.51.100.5": {"mx.partner.test"}, "192.0.2.66": {"pc.bad.test"}},
		a:    map[string]string{"mx.partner.test": "198.51.100.5", "pc.bad.test": "192.0.2.66", "66.2.0.192.bl.test": "127.0.0.2", "good.test": "192.0.2.1"},
		null: map[string]bool{"null.test": true},
	}
	const withRefusedRecipients = 0x800
	s.milter.Follow(mt.Script{
		"O": {mt.Options(6, withRefusedRecipients)}, "M<eve@bad": {"r"}, "M<eve@null": {"t"}, "M<all@": {"r"},
		"R<all@": {"r"}, "R<full@": {"r"}, "R<alice@": {"t"}, "Bspam": {"r"},
	})
	core, logs := observer.New(zap.InfoLevel)
	s.log = logs
	ours := func(name string) mail.Address { return mail.Address{Local: name, Domain: "example.test"} }
	deps := Deps{
		Self: guid(200), Directory: s.book, Submitter: s.tray, Resolver: s.dns, Logger: zap.New(core),
		TLS:       &tls.Config{},
		Full:      func() bool { return slices.Contains(s.troubles, "disk full") },
		Copies:    func(mail.GUID) bool { return !slices.Contains(s.troubles, "no second copy") },
		Slow:      func() bool { return slices.Contains(s.troubles, "slow") },
		Precheck:  func(*mail.Envelope, int64) Precheck { return fullMailbox{} },
		Milters:   milter.NewSet(milter.Config{Directory: s.book.Config, Server: "paris-1", Dial: s.milter.Dial, Sender: ours, Recipient: ours}),
		Refused:   func(e mail.Event) { s.refusal = e },
		Discarded: func(*mail.Envelope, []mail.Recipient, string) {},
	}
	withPolicyDNS(&deps)
	s.v = newVirtual(deps.withDefaults(), newMetrics(nil, nil), nil, "default")
	s.v.rates = newRates()
	s.v.engine = smtpd.New(smtpd.Config{}, signingIn{s.v, s}, zap.NewNop())
	s.configure(s.settings)
	return s
}

func (s *stage) configure(b *book) {
	s.book.conf, s.book.byKey = b.conf, b.byKey
	e := b.conf.VirtualServers()[0]
	r := newRules(e, b.conf)
	s.v.rules.Store(r)
	engine := r.engineConfig(e.Spec)
	engine.TLSRequired = false // the engine does not know of the TLS that signingIn pretends
	s.v.engine.SetConfig(engine)
}

func (s *stage) suffer(troubles []string) {
	s.troubles = troubles
	s.dns.set(slices.Contains(troubles, "DNS silent"))
	s.book.err = nil
	if slices.Contains(troubles, "directory down") {
		s.book.err = errors.New("the catalog is closed")
	}
}

// signingIn gives each session the TLS and the identity of the visit. Handshakes and password hashes
// would take most of the test's time.
type signingIn struct {
	*virtual
	stage *stage
}

func (b signingIn) NewSession(c *smtpd.Conn) (smtpd.Session, error) {
	s := newSession(b.virtual, c)
	v := b.stage.visit
	if v.TLS {
		s.cipher = "TLS"
	}
	s.client.isNode = v.Way == byNode
	if account, ok := b.deps.Directory.Config().Account(v.Account); ok {
		s.loginAs(account)
	}
	return s, nil
}

// fullMailbox is a precheck that knows of one full mailbox and one unknown user, and that lets no large message pass.
type fullMailbox struct{}

func (fullMailbox) Counts() bool { return false }

func (fullMailbox) Recipient(to mail.Address) *mail.Outcome {
	switch to.String() {
	case "full@example.test":
		return &mail.Outcome{Result: mail.Failed, Status: mail.StatusMailboxFull, Text: "Mailbox full"}
	case "nobody@example.test":
		return &mail.Outcome{Result: mail.Failed, Status: mail.StatusUnknownUser, Text: "No such user"}
	}
	return nil
}

func (fullMailbox) Oversize(_ mail.Address, size int64) *mail.Outcome {
	if size < 1<<10 { // The guard takes 64 KiB off the size of scanned mail.
		return nil
	}
	return &mail.Outcome{Result: mail.Failed, Status: mail.StatusTooLarge, Text: "Too large for its route"}
}

// addressed is the server's end of a connection in memory.
type addressed struct {
	net.Conn
	client netip.Addr
}

func (c addressed) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.client, 40000))
}

func (c addressed) LocalAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort("192.0.2.25:25"))
}

func (s *stage) play(v visit) []exchange {
	s.visit, s.exchanges = v, nil
	s.suffer(v.Troubles)
	ours, theirs := net.Pipe()
	server := addressed{theirs, netip.MustParseAddr(v.Address)}
	if v.Way == byAPI {
		s.request(server)
	} else {
		s.talk(&typist{s.t, ours, newReader(ours)}, server)
	}
	ours.Close()
	s.sideEffects() // those of the connection's end belong to no command
	s.configure(s.settings)
	return s.exchanges
}

func (s *stage) talk(p *typist, server net.Conn) {
	if s.visit.Way == byTurn {
		go s.v.engine.ServeTurned(s.t.Context(), server)
	} else {
		go s.v.engine.ServeConn(server)
	}
	say := func(line string) func() string {
		return func() string {
			io.WriteString(p.conn, line+"\r\n") // the reply shows if the server has hung up
			return p.reply()
		}
	}
	if !s.do("CONNECT", "", p.reply) {
		return
	}
	p.say("EHLO "+s.visit.Hello, "250")
	for i, l := range s.visit.Letters {
		if !s.do("MAIL", l.Sender, say("MAIL FROM:<"+l.Sender+">")) {
			continue
		}
		s.afterMail(i)
		accepted := false
		for _, to := range l.Recipients {
			accepted = s.do("RCPT", to, say("RCPT TO:<"+to+">")) || accepted
		}
		if accepted && s.do("DATA", "", say("DATA")) {
			s.do("END", "", say(l.text()+"."))
		} else {
			say("RSET")()
			s.sideEffects()
		}
	}
}

// request sends the first letter as the mail API does.
func (s *stage) request(server net.Conn) {
	text := func(refusal *mail.Reply) string {
		if refusal == nil {
			return "250"
		}
		return fmt.Sprint(refusal.Code, " ", refusal.Status, " ", refusal.Text())
	}
	var q *smtpd.Request
	begin := func() string {
		var refusal *mail.Reply
		q, refusal = s.v.engine.Begin(s.t.Context(), tls.Server(server, &tls.Config{}), "HTTP")
		return text(refusal)
	}
	if !s.do("CONNECT", "", begin) {
		return
	}
	defer q.End()
	q.Notes = func(mail.ID) []mail.SpoolNote { return nil }
	l := s.visit.Letters[0]
	from, _ := parseSender(l.Sender)
	if !s.do("MAIL", l.Sender, func() string { return text(q.Mail(from, len(l.text()), false)) }) {
		return
	}
	s.afterMail(len(s.visit.Letters) - 1)
	accepted := false
	for _, to := range l.Recipients {
		a, _ := parseRecipient(to)
		accepted = s.do("RCPT", to, func() string { return text(q.Rcpt(a)) }) || accepted
	}
	if accepted {
		s.do("END", "", func() string { return text(q.Data(strings.NewReader(l.text()), int64(len(l.text())))) })
	}
}

func (s *stage) afterMail(letter int) {
	s.suffer(slices.Concat(s.visit.Troubles, s.visit.LateTroubles))
	if s.visit.Reconfigured && letter == len(s.visit.Letters)-1 {
		s.configure(s.other)
	}
}

// do records one command, and says whether it was accepted. The command's address is left out of
// the reply, so that few replies differ.
func (s *stage) do(command, address string, ask func() string) (accepted bool) {
	begun := time.Now()
	reply := ask()
	accepted = reply[0] == '2' || reply[0] == '3'
	if accepted {
		reply = "accepted"
	} else if address != "" {
		reply = strings.ReplaceAll(reply, address, "ADDRESS")
	}
	effects := s.sideEffects()
	x := exchange{command: command, tracked: s.refusal.Setting}
	s.refusal = mail.Event{}
	if waited := time.Since(begun); waited > 0 {
		effects = append(effects, "takes "+waited.String())
	}
	for _, e := range s.log.TakeAll() {
		if reason, ok := e.ContextMap()["reason"].(string); ok {
			x.reason = reason
			x.logged, _ = e.ContextMap()["setting"].(string)
			reply += fmt.Sprintf(" (%s %s %s)", e.Level, e.Message, reason)
		} else if strings.HasSuffix(e.Message, "_would_refuse") {
			effects = append(effects, "logs "+e.Message)
		}
	}
	x.facts = append([]string{command + " " + reply}, effects...)
	s.exchanges = append(s.exchanges, x)
	return accepted
}

// sideEffects says what DNS, the milter and the spool have got since the last call.
func (s *stage) sideEffects() (facts []string) {
	synctest.Wait()
	if len(s.dns.asked) > 0 {
		var kinds []string
		for _, question := range s.dns.asked {
			kind, _, _ := strings.Cut(question, " ")
			if strings.HasSuffix(question, ".bl.test") {
				kind = "block list"
			}
			kinds = append(kinds, kind)
		}
		slices.Sort(kinds)
		facts = append(facts, "asks DNS: "+strings.Join(slices.Compact(kinds), ", "))
		s.dns.asked = nil
	}
	heard := s.milter.Heard()
	commands := ""
	for line := range strings.Lines(heard[s.heard:]) {
		if strings.HasPrefix(line, "M<") || strings.HasPrefix(line, "R<") || strings.TrimSpace(line) == "E" {
			commands += line[:1]
		}
	}
	s.heard = len(heard)
	if commands != "" {
		facts = append(facts, "tells the milter "+commands)
	}
	for _, sub := range s.tray.got {
		e := sub.Envelope
		facts = append(facts, fmt.Sprintf("stores from <%s> for %d, trusted: %t, held: %t", e.From, len(e.Recipients), e.Trusted, e.Quarantine != ""))
	}
	s.tray.got, s.tray.text = nil, nil
	return facts
}
