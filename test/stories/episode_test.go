package stories

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// This file draws episodes. logbook_test.go plays them, and judge_exits_test.go and judge_review_test.go judge the result.

const (
	farNode       = "branch"
	mxHost        = "mx"
	byDNS         = "dns" // the connector without smart hosts
	looseHost     = "other"
	tester        = "qa@test.example"
	stagingClient = 30
	oddEnding     = "-odd@" // lets rules and hosts tell recipients of one domain apart
	finance       = "cfo@finance.example"
)

var (
	// outletNames are in the order of their costs. Each connector has a smart host of its own name.
	outletNames = []string{"main", "backup", "dlp", "tunnel", "shop", "club", byDNS}
	hostNames   = []string{"main", "backup", "dlp", "tunnel", "shop", "club", mxHost, looseHost}
	// ruleNames sort before and after the manual's rule "staging".
	ruleNames     = []string{"audit", "finance", "staging", "zone"}
	senderEntries = []string{"scanner@shop.example", "@shop.example", "@*.shop.example", "@*.example", "web@eu.shop.example", "<>"}
	authors       = []string{finance, finance, finance, usualSender, "scanner@shop.example", "web@shop.example", "web@eu.shop.example", ""}
)

// outlet is an SMTP connector of an episode.
type outlet struct {
	name, pattern         string
	senders               []string
	tls                   security
	onlySmall, notUrgent  bool
	fallsBack, holds, far bool
	drained, disabled     bool
}

// policy is a mail rule. It redirects if it has to, and is a require rule otherwise.
type policy struct {
	selector
	to         string
	connectors []string
	tls        security
}

// selector is the condition of a rule. Each field may be empty.
type selector struct {
	from, toDomain      string
	staging, large, odd bool
}

// trouble is what is wrong with a host.
type trouble struct {
	does string
	// keeps says that mail may wait for this host, although a later exit works.
	keeps bool
}

var (
	hostStops  = trouble{does: "stops"}
	greylists  = trouble{"at RCPT replies 450 4.2.0 Greylisted", true}
	defersOdd  = trouble{"at dot for odd replies 451 4.3.0 Scanner failed", true}
	rejectsOdd = trouble{"at RCPT for odd replies 550 5.1.1 User unknown", true}
	troubles   = []trouble{
		hostStops, hostStops, hostStops, greylists, greylists, defersOdd, defersOdd, rejectsOdd, rejectsOdd,
		{does: "at greeting replies 421 4.3.2 Service not available"},
		{does: "at greeting hangs"},
		{does: "at RCPT replies 451 4.3.0 Temporary lookup failure"},
		{does: "at RCPT replies 451 4.3.0 Temporary lookup failure"},
		{"at dot replies 451 4.3.0 Queue file write error", true},
	}
)

// situation is all that the administrator and the owners of the hosts have done so far.
type situation struct {
	outlets   map[string]outlet
	policies  map[string]policy
	relayOnly bool

	troubles map[string]trouble
	offers   map[string]security

	farStopped, queuesFrozen, messagesFrozen bool
}

func (s situation) clone() situation {
	s.outlets, s.policies, s.troubles, s.offers = maps.Clone(s.outlets), maps.Clone(s.policies), maps.Clone(s.troubles), maps.Clone(s.offers)
	return s
}

// consignment is a message of an episode, before it has a name.
type consignment struct {
	mailKind
	endings      []string // of its recipients' addresses
	staging, far bool
}

// move is one step of an episode. It has at most one of the fields after lines.
type move struct {
	// lines does the step to a situation, and returns its commands. It returns none if the step makes no sense there.
	lines func(*situation) []string

	changes  bool // the configuration
	mail     *consignment
	redirect *policy // by `queue redirect`
	resends  bool
}

// episode is a random story in which everything may happen.
type episode struct {
	layout string // the setting for the second node, if there is one
	// start makes the first configuration, and finale lets all mail leave.
	start, moves, finale []move
	// afterWait is called after each move that lets time pass. It may be nil.
	afterWait func(*logbook)
}

// dice draws the moves of an episode. now lets it prefer those that have an effect.
type dice struct {
	*rand.Rand
	layout string
	now    situation
	// requires is false for the episodes that have no require rule.
	requires bool
}

func newSituation() situation {
	return situation{outlets: map[string]outlet{}, policies: map[string]policy{}, troubles: map[string]trouble{}, offers: map[string]security{}}
}

func drawEpisode(seed int) *episode {
	d := &dice{Rand: rand.New(rand.NewPCG(uint64(seed), 7)), now: newSituation()}
	d.layout, d.requires = pick(d.Rand, "", "", "", "site", "site", "node"), seed%3 > 0
	e := &episode{layout: d.layout, finale: finale()}
	add := func(to *[]move, moves ...move) {
		for _, m := range moves {
			m.lines(&d.now)
			*to = append(*to, m)
		}
	}
	add(&e.start, setRelayOnly(d.oneIn(2)))
	for _, name := range outletNames {
		if name == "main" || d.oneIn(2) {
			add(&e.start, d.setOutlet(d.outlet(name)))
		}
	}
	for range d.IntN(3) {
		add(&e.start, d.setPolicy())
	}
	for _, name := range hostNames {
		add(&e.moves, setOffer(name, pick(d.Rand, verified, verified, verified, verified, untrusted, clearText)))
	}
	for range 3 {
		for _, name := range hostNames {
			if !d.oneIn(4) {
				add(&e.moves, setTrouble(name, pick(d.Rand, troubles...)))
			}
		}
		add(&e.moves, d.backlog(6+d.IntN(8))...)
		add(&e.moves, d.pause())
		for range 4 + d.IntN(8) {
			add(&e.moves, d.anything()...)
			add(&e.moves, d.pause())
		}
		for _, name := range hostNames {
			if !d.oneIn(3) {
				add(&e.moves, setTrouble(name, trouble{}))
			}
		}
		if !d.oneIn(4) {
			add(&e.moves, setStopped(false), setFrozen("queue", false), setFrozen("message", false))
		}
		add(&e.moves, say("wait up to "+pick(d.Rand, calm, 2*time.Minute).String()))
	}
	return e
}

func (d *dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d *dice) pause() move {
	return say("wait " + pick(d.Rand, "10ms", "2s", "3s", "3s", "10s", "10s", "10s", "45s", "45s", "5m"))
}

func (d *dice) anything() []move {
	switch n := d.IntN(23); {
	case n >= 20:
		return d.changeUnseen()
	case n < 9:
		return []move{d.change()}
	case n < 10:
		return []move{together(d.change(), d.change())}
	case n < 12:
		return d.backlog(1 + d.IntN(3))
	case n < 13:
		return []move{setTrouble(pick(d.Rand, hostNames...), pick(d.Rand, trouble{}, pick(d.Rand, troubles...)))}
	case n < 14:
		return []move{setOffer(pick(d.Rand, hostNames...), pick(d.Rand, clearText, untrusted, verified))}
	case n < 16 && d.layout != "":
		return []move{pick(d.Rand, say("restart"), setStopped(!d.now.farStopped), restartFar())}
	case n < 15:
		return []move{say("restart")}
	}
	return []move{d.order()}
}

// changeUnseen changes the configuration while mail is frozen or its node is stopped. That mail is then due at once.
func (d *dice) changeUnseen() []move {
	what := pick(d.Rand, "queue", "queue", "message")
	stop, resume := setFrozen(what, true), setFrozen(what, false)
	if d.layout != "" && d.oneIn(3) {
		stop, resume = setStopped(true), setStopped(false)
	}
	return []move{stop, say("wait 2s"), pick(d.Rand, d.change(), d.setPolicy()), say("wait " + pick(d.Rand, "2s", "2s", "11m")), resume}
}

// existing returns a connector, or a new one if there is none.
func (d *dice) existing() outlet {
	if len(d.now.outlets) == 0 {
		return d.outlet("main")
	}
	return d.now.outlets[pick(d.Rand, slices.Sorted(maps.Keys(d.now.outlets))...)]
}

func (d *dice) change() move {
	o := d.existing()
	switch d.IntN(15) {
	case 0, 1, 2:
		o = d.outlet(pick(d.Rand, outletNames...))
	case 3:
		o.pattern = pick(d.Rand, "*", "*.example", "customer.example", "partner.example")
	case 4:
		o.senders = d.senders()
	case 5:
		o.onlySmall, o.tls = !o.onlySmall, pick(d.Rand, o.tls, verified)
	case 6, 7:
		return deleteOutlet(o.name)
	case 8, 9:
		return toggleDrain(o.name)
	case 10:
		return pick(d.Rand, setRelayOnly(!d.now.relayOnly), deletePolicy(pick(d.Rand, ruleNames...)))
	case 11:
		return deletePolicy(pick(d.Rand, append(slices.Sorted(maps.Keys(d.now.policies)), "audit")...))
	case 12:
		o.disabled = !o.disabled
	default:
		return d.setPolicy()
	}
	return d.setOutlet(o)
}

func (d *dice) outlet(name string) outlet {
	o := outlet{
		name: name, pattern: pick(d.Rand, "*", "*", "*", "*", "*", "*.example", "customer.example"),
		tls:       pick(d.Rand, clearText, clearText, clearText, untrusted, verified),
		onlySmall: d.oneIn(6), notUrgent: d.oneIn(10), fallsBack: d.oneIn(4), holds: d.oneIn(10), far: d.layout != "" && d.oneIn(2),
	}
	switch name {
	case "tunnel":
		o.pattern, o.tls, o.onlySmall = "partner.example", pick(d.Rand, verified, verified, untrusted, clearText), d.oneIn(2)
	case "shop", "club":
		o.senders = d.senders()
	}
	return o
}

func (d *dice) senders() (entries []string) {
	for _, n := range d.Perm(len(senderEntries))[:1+d.IntN(3)] {
		entries = append(entries, senderEntries[n])
	}
	return entries
}

func (d *dice) setPolicy() move {
	p := policy{selector: pick(d.Rand,
		selector{from: finance}, selector{from: finance}, selector{from: finance, toDomain: "customer.example"},
		selector{toDomain: "partner.example"}, selector{large: true}, selector{odd: true}, selector{staging: true})}
	name := pick(d.Rand, "audit", "finance", "zone")
	switch n := d.IntN(8); {
	case n < 4 && d.requires:
		p.tls = pick(d.Rand, clearText, clearText, untrusted, verified, verified)
		if p.tls == clearText || d.oneIn(2) {
			p.connectors = slices.Compact([]string{d.existing().name, pick(d.Rand, "dlp", d.existing().name)})
		}
	case n%4 == 0:
		name, p = "staging", policy{selector: selector{staging: true}, to: tester}
	default:
		p.to = d.route()
	}
	return change(func(s *situation) string {
		for _, named := range p.named() {
			if _, exists := s.outlets[named]; !exists {
				return ""
			}
		}
		s.policies[name] = p
		return "rule " + name + " " + p.fields()
	})
}

func (d *dice) route() string {
	if d.oneIn(5) {
		return looseHost + ".example:25"
	}
	return "connector:" + d.existing().name
}

func (d *dice) backlog(size int) (moves []move) {
	for range size {
		c := &consignment{
			mailKind: mailKind{from: pick(d.Rand, authors...), large: d.oneIn(4), urgent: d.oneIn(8)},
			staging:  d.oneIn(5), far: d.layout != "" && d.oneIn(4),
		}
		for range pick(d.Rand, 1, 1, 2, 3) {
			if ending := either(d.oneIn(4), oddEnding, "@") + pick(d.Rand, "customer.example", "partner.example"); !slices.Contains(c.endings, ending) {
				c.endings = append(c.endings, ending)
			}
		}
		moves = append(moves, move{mail: c, lines: func(*situation) []string { return nil }})
	}
	return moves
}

func (d *dice) order() move {
	switch d.IntN(8) {
	case 0, 1:
		return say("queue retry")
	case 2:
		return setFrozen("queue", !d.now.queuesFrozen)
	case 3:
		return setFrozen("message", !d.now.messagesFrozen)
	case 4:
		return resend()
	}
	return redirect(policy{selector: selector{from: pick(d.Rand, "", finance)}, to: pick(d.Rand, d.route(), d.route(), d.route(), "auto")})
}

// finale first repairs the hosts, and then removes each reason to wait, which shows that the mail that had to wait is still there.
func finale() []move {
	moves := []move{setStopped(false), setFrozen("queue", false), setFrozen("message", false)}
	var changes []move
	for _, name := range hostNames {
		moves = append(moves, setTrouble(name, trouble{}), setOffer(name, verified))
	}
	for _, name := range ruleNames {
		changes = append(changes, deletePolicy(name))
	}
	for _, name := range outletNames[1:] {
		changes = append(changes, deleteOutlet(name))
	}
	changes = append(changes, new(dice).setOutlet(outlet{name: "main", pattern: "*"}))
	return append(moves, resend(), say("wait up to "+calm.String()), together(changes...), say("wait 10s"), redirect(policy{to: "auto"}), say("wait up to "+calm.String()))
}

func say(line string) move { return move{lines: func(*situation) []string { return []string{line} }} }

// when makes a move of a function that returns one command or none.
func when(do func(*situation) string) move {
	return move{lines: func(s *situation) []string {
		if line := do(s); line != "" {
			return []string{line}
		}
		return nil
	}}
}

func change(do func(*situation) string) move {
	m := when(do)
	m.changes = true
	return m
}

func together(changes ...move) move {
	return change(func(s *situation) string {
		var lines []string
		for _, m := range changes {
			lines = append(lines, m.lines(s)...)
		}
		return strings.Join(lines, " & ")
	})
}

func (d *dice) setOutlet(o outlet) move {
	return change(func(s *situation) string {
		s.outlets[o.name] = o
		return "connector " + o.name + " " + o.fields(d.layout)
	})
}

// deleteOutlet spares a connector that a rule names, because Postroad refuses that change.
func deleteOutlet(name string) move {
	return change(func(s *situation) string {
		_, exists := s.outlets[name]
		for _, p := range s.policies {
			exists = exists && !slices.Contains(p.named(), name)
		}
		if !exists {
			return ""
		}
		delete(s.outlets, name)
		return "delete connector " + name
	})
}

func toggleDrain(name string) move {
	return change(func(s *situation) string {
		o, exists := s.outlets[name]
		if !exists {
			return ""
		}
		o.drained = !o.drained
		s.outlets[name] = o
		return either(o.drained, "drain ", "undrain ") + name
	})
}

func deletePolicy(name string) move {
	return change(func(s *situation) string {
		_, exists := s.policies[name]
		delete(s.policies, name)
		return either(exists, "delete rule "+name, "")
	})
}

func setRelayOnly(on bool) move {
	return change(func(s *situation) string { return flip(&s.relayOnly, on, "relay.only on", "relay.only off") })
}

func setStopped(stopped bool) move {
	return when(func(s *situation) string { return flip(&s.farStopped, stopped, "stop "+farNode, "restart "+farNode) })
}

func restartFar() move {
	return when(func(s *situation) string { return either(s.farStopped, "", "restart "+farNode) })
}

// setFrozen waits until all nodes run, so that a thaw reaches all that a freeze has reached.
func setFrozen(what string, frozen bool) move {
	return when(func(s *situation) string {
		if s.farStopped {
			return ""
		}
		return flip(either(what == "queue", &s.queuesFrozen, &s.messagesFrozen), frozen, what+" freeze", what+" thaw")
	})
}

func resend() move {
	m := when(func(s *situation) string { return either(s.farStopped, "", "message resend") })
	m.resends = true
	return m
}

func redirect(p policy) move {
	m := when(func(s *situation) string {
		for _, named := range p.named() {
			if _, exists := s.outlets[named]; !exists {
				return ""
			}
		}
		return strings.TrimSpace("queue redirect " + p.to + " " + p.filter())
	})
	m.redirect = &p
	return m
}

func setTrouble(host string, t trouble) move {
	return move{lines: func(s *situation) (lines []string) {
		if s.troubles[host] == t {
			return nil
		}
		if s.troubles[host].does != "" {
			lines = append(lines, "host "+host+" recovers")
		}
		if t.does != "" {
			lines = append(lines, "host "+host+" "+t.does)
		}
		s.troubles[host] = t
		return lines
	}}
}

func setOffer(host string, offered security) move {
	return when(func(s *situation) string {
		changes := s.offers[host] != offered
		s.offers[host] = offered
		return either(changes, "host "+host+" offers "+offers[offered], "")
	})
}

// flip sets a switch, and returns the command for that, if it needs one.
func flip(state *bool, to bool, on, off string) string {
	if *state == to {
		return ""
	}
	*state = to
	return either(to, on, off)
}

func either[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

func tlsField(s security) string { return either(s == verified, "tls: verified", "tls: required") }

func (o outlet) cost() int { return 10*slices.Index(outletNames, o.name) + 1 }

func (o outlet) fields(layout string) string {
	restrictions := listOf(map[string]bool{"maxMessageSize: 10KiB": o.onlySmall, "priorities: [low, normal]": o.notUrgent})
	return listOf(map[string]bool{
		fmt.Sprintf("addressSpaces: ['%s;%d']", o.pattern, o.cost()): true,

		"smartHosts: [" + o.name + ".example]":                 o.name != byDNS,
		"senders: ['" + strings.Join(o.senders, "', '") + "']": o.senders != nil,
		"restrictions: {" + restrictions + "}":                 restrictions != "",
		"routingGroup: " + farNode:                             o.far && layout == "site",
		"localBridgeheads: [" + farNode + "]":                  o.far && layout == "node",
		"fallback: less-specific":                              o.fallsBack,
		"disabled: true":                                       o.disabled,
		"onLinkDown: hold":                                     o.holds,
		tlsField(o.tls):                                        o.tls != clearText,
	}) + either(o.drained, drainField, "")
}

// named returns the connectors in a rule.
func (p policy) named() []string {
	if name, ok := strings.CutPrefix(p.to, "connector:"); ok {
		return []string{name}
	}
	return p.connectors
}

func (p policy) fields() string {
	return listOf(map[string]bool{
		"match: '" + p.filter() + "'":                            true,
		"action: redirect, to: '" + p.to + "'":                   p.to != "",
		"action: require":                                        p.to == "",
		"connectors: [" + strings.Join(p.connectors, ", ") + "]": p.connectors != nil,
		tlsField(p.tls):                                          p.tls != clearText,
	})
}

func (s selector) filter() string {
	return strings.ReplaceAll(listOf(map[string]bool{
		"sender = " + s.from: s.from != "", "recipient = @" + s.toDomain: s.toDomain != "", "size > 10K": s.large,
		"recipient ~ *" + oddEnding + "*":                 s.odd,
		fmt.Sprint("client = 198.51.100.", stagingClient): s.staging,
	}), ", ", " and ")
}

// recipients have the name of their message in them, so that a host knows the message at RCPT.
func (c *consignment) recipients(name string) (to []string) {
	for _, ending := range c.endings {
		to = append(to, name+ending)
	}
	return to
}

func (c *consignment) lines(name string, s *situation) []string {
	line := "mail from " + cmp.Or(c.from, "<>") + " to " + strings.Join(c.recipients(name), ",") +
		either(c.far && !s.farStopped, " at "+farNode, "") + either(c.large, " large", "") + either(c.urgent, " urgent", "")
	if c.staging {
		return []string{fmt.Sprint("client ", stagingClient), line, "client 99"}
	}
	return []string{line}
}
