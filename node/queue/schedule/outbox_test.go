package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
)

// outbox drives a scheduler step by step. New mail goes to the queue key, over hop.
type outbox struct {
	*Scheduler
	t      *testing.T
	now    int64
	terms  Senders
	key    ondisk.Key
	hop    mail.Hop
	lastID byte
	log    []Effect
}

const (
	outboxStart                 = 20_000 * day // a midnight
	sixtyMinutes                = 60 * minute
	bulkySize                   = 10 << 20
	ledgerApp    quota.Identity = "h192.0.2.9"
)

// outboxCases maps the name of a behaviour to its test. Each test gets a new outbox.
type outboxCases map[string]func(o *outbox)

func (cases outboxCases) run(t *testing.T) {
	for name, test := range cases {
		t.Run(name, func(t *testing.T) { test(newOutbox(t)) })
	}
}

func newOutbox(t *testing.T) *outbox {
	terms := alone(Limits{Window: 4}, testPolicy)
	hop := mail.Hop{Kind: mail.HopMX, Name: "example.com", Domain: "example.com", Connector: worldConnector, ConnectorName: "out"}
	return &outbox{Scheduler: NewScheduler(terms), t: t, now: outboxStart, terms: terms, key: keyFor(1), hop: hop}
}

// want compares the printed values, so that a constant matches any integer type.
func (o *outbox) want(got, want any) {
	o.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		o.t.Errorf("got %v, want %v", got, want)
	}
}

func (o *outbox) wantText(got, part string) {
	o.t.Helper()
	if !strings.Contains(got, part) {
		o.t.Errorf("%q lacks %q", got, part)
	}
}

// emitted returns all effects of a kind since the start.
func (o *outbox) emitted(kind EffectKind) []Effect {
	o.log = append(o.log, o.Effects()...)
	return slices.DeleteFunc(slices.Clone(o.log), func(e Effect) bool { return e.Kind != kind })
}

func (o *outbox) wantEffects(kind EffectKind, n int) {
	o.t.Helper()
	o.want(len(o.emitted(kind)), n)
}

func (o *outbox) last(kind EffectKind) Effect {
	o.t.Helper()
	all := o.emitted(kind)
	if len(all) == 0 {
		o.t.Fatalf("no effect of kind %d", kind)
	}
	return all[len(all)-1]
}

func (o *outbox) name() string         { return o.key.Name() }
func (o *outbox) conn() ConnID         { return o.last(EffectDial).Conn }
func (o *outbox) take() []Taken        { return o.Take(o.conn(), o.now) }
func (o *outbox) disconnect()          { o.Closed(o.conn(), Ending{}, o.now) }
func (o *outbox) failDial()            { o.Closed(o.conn(), Ending{Err: "refused"}, o.now) }
func (o *outbox) freeze()              { o.Freeze(o.key, o.hop, ondisk.Note{By: "admin"}, o.now) }
func (o *outbox) force()               { o.Retry([]string{o.name()}, false, o.now) }
func (o *outbox) configure()           { o.SetSenders(o.terms, o.now) }
func (o *outbox) reroute()             { o.RouteQueue(o.name(), o.hop, o.now) }
func (o *outbox) foundOnDisk()         { o.AddQueue(o.key, o.hop, true, o.now) }
func (o *outbox) page(refs ...Ref)     { o.Filled(o.name(), refs, false, o.now) }
func (o *outbox) lastPage(refs ...Ref) { o.Filled(o.name(), refs, true, o.now) }

func (o *outbox) pass(ms int64) {
	o.now += ms
	o.Tick(o.now)
}

func (o *outbox) stepClock(by int64) {
	o.now += by
	o.ClockStep(by, o.now)
}

// ref completes r as a new message of ledgerApp.
func (o *outbox) ref(r Ref) Ref {
	o.lastID++
	r.ID, r.Client = cmp.Or(r.ID, mail.ID{o.lastID}), cmp.Or(r.Client, ledgerApp.Client())
	r.Created, r.Due = cmp.Or(r.Created, o.now), cmp.Or(r.Due, o.now)
	return r
}

// deferred returns a message whose first attempt has just failed.
func (o *outbox) deferred() Ref { return o.ref(Ref{Attempts: 1, Failed: o.now, Due: o.now + minute}) }

func (o *outbox) add(r Ref) Ref {
	r = o.ref(r)
	o.AddQueue(o.key, o.hop, false, o.now)
	o.Reserve(o.name(), r.ID)
	o.Commit(o.name(), r, o.now)
	return r
}

// begin queues a message, and lets the newest connection take it.
func (o *outbox) begin(r Ref) Ref {
	o.t.Helper()
	r = o.add(r)
	o.want(len(o.take()), 1)
	return r
}

// deliver sends a message, and leaves its connection open.
func (o *outbox) deliver() { o.Gone(o.name(), o.begin(Ref{}).ID, o.now) }

// switchDomain gives further mail another queue and another link.
func (o *outbox) switchDomain(domain string) {
	o.key.Destination.Domain, o.hop.Domain, o.hop.Name = domain, domain, domain
}

// deferDelivery makes further mail wait for the time that its sender asked for.
func (o *outbox) deferDelivery() { o.key.Held, o.hop.Kind = true, mail.HopHeld }

// openAt gives the connector a schedule that opens every day for one hour.
func (o *outbox) openAt(hour int) {
	table := &mail.Timetable{Name: "daily"}
	for quarter := range table.Open {
		table.Open[quarter] = quarter/4%24 == hour
	}
	o.hop.Options.Timetable = table
}

func (o *outbox) limit(a quota.Account) {
	a.Key, a.Name, a.Connectors, a.Self, a.Silence = "plan", "plan", []mail.GUID{worldConnector}, mail.GUID{1}, time.Minute
	o.terms.Accounts = []quota.Account{a}
	o.configure()
}

func (o *outbox) limitBandwidth() {
	o.terms.Bandwidths = map[mail.GUID]int64{worldConnector: 1 << 16}
	o.configure()
}

func (o *outbox) limitSites(r SiteRule) {
	r.MX = AnyMX
	o.terms.Default.Sites = []SiteRule{r}
	o.configure()
}

func (o *outbox) resolve() {
	o.Closed(o.last(EffectLookUp).Conn, Ending{Hosts: []string{"mx.example.com"}}, o.now)
}

// spend counts messages of ledgerApp against the daily limit.
func (o *outbox) spend(n int) {
	o.counts.Add(&o.terms.Accounts[0], ledgerApp, quota.Use{}, quota.Use{Messages: n, Recipients: n}, o.now)
	o.configure()
}

func (o *outbox) useUpShare() {
	o.limit(quota.Account{MessagesPerDay: 10, Reserve: true})
	o.spend(9)
}

func (o *outbox) status() Info {
	i, _ := o.Info(o.name(), o.now)
	return i
}

func (o *outbox) forecast(r Ref) Forecast {
	p, _ := o.Forecast(o.name(), r, nil, o.now)
	return p
}

func (o *outbox) wantBlocks(r Ref, want ...string) {
	o.t.Helper()
	var got []string
	for _, b := range o.forecast(r).Blocks {
		got = append(got, b.Kind)
	}
	o.want(got, want)
}

// turn adopts a connection that the other side has opened with TURN.
func (o *outbox) turn() {
	o.log = append(append(o.log, o.Effects()...), o.Adopt(matchEveryQueue, o.now)...)
}

func matchEveryQueue(ondisk.Key, mail.Hop) bool { return true }
