package operator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// world draws an organisation around paris-1, and messages for it.
type world struct {
	*rand.Rand
	hosts []string // take all mail
	peer  string   // where all other servers are; it takes no mail, and keeps no copies
	yaml  strings.Builder
	// matches are those of the rules, by name.
	matches map[string]string
}

func (w *world) pick(list ...string) string { return list[w.IntN(len(list))] }

func (w *world) sometimes(oneIn int, text string) string {
	if w.IntN(oneIn) == 0 {
		return text
	}
	return ""
}

func (w *world) object(kind, name, spec string, args ...any) {
	fmt.Fprintf(&w.yaml, "---\n{kind: %s, name: %s, spec: {%s}}\n", kind, name, fmt.Sprintf(spec, args...))
}

func (w *world) host() string { return fmt.Sprintf("%q", w.pick(w.hosts...)) }

func (w *world) organization() []byte {
	w.object("Organization", "example", "postmaster: boss@corp.test")
	w.object("RecipientPolicy", "default", "domains: [{domain: corp.test}, {domain: shared.test, shared: true}]")
	w.object("Schedule", "never", "")
	for _, group := range []string{"paris", "oslo", "rome"} {
		w.object("RoutingGroup", group, "")
		for _, name := range []string{group + "-1", group + "-2"} {
			w.object("Server", name, "routingGroup: %s, fqdn: %s.hosts.test, smtpAddress: %[3]q, gossipAddress: %[3]q", group, name, w.peer)
		}
	}
	w.object("VirtualServer", "smtp", `server: paris-1, bindings: ["127.0.0.1:0"], relay: {networks: [127.0.0.1]}, %s %s`,
		w.sometimes(4, "unresolvedHost: "+w.host()+","), w.pick("connectorsOnly: true", "smartHost: "+w.host()))
	w.connectors()
	w.recipients()
	w.rules()
	return []byte(w.yaml.String())
}

// terms are the settings that all kinds of connector have.
func (w *world) terms() string {
	restrictions := w.pick("", "", "maxMessageSize: 30000", "priorities: [normal, high]", "noSystemMessages: true",
		"acceptFrom: [m0@corp.test]", `acceptFrom: [g0, "@far.test"]`, `acceptFrom: ["<>"]`, "rejectFrom: [g1]", `rejectFrom: ["<>", m1]`)
	return "restrictions: {" + restrictions + "}, " + w.sometimes(2, "spread: per-message, ") + w.sometimes(12, "disabled: true, ") +
		w.sometimes(10, "schedule: never, ") + w.sometimes(6, "oversizeSchedule: never, oversizeThreshold: 20000, ")
}

func (w *world) connectors() {
	for _, ends := range [][2]string{{"paris", "oslo"}, {"paris", "rome"}, {"rome", "oslo"}} {
		w.object("RoutingGroupConnector", ends[0]+"-"+ends[1], "%s sourceGroup: %s, targetGroup: %s, cost: %d", w.terms(), ends[0], ends[1], 1+w.IntN(3))
	}
	for i := range 4 {
		bridgehead := w.pick("paris-1", "paris-1", "paris-1", "paris-1", "paris-2", "oslo-1")
		w.object("SMTPConnector", fmt.Sprint("c", i), `%s routingGroup: %s, localBridgeheads: [%s], smartHosts: [%s], addressSpaces: ["SMTP:%s;%d"]`,
			w.terms(), bridgehead[:len(bridgehead)-2], bridgehead, w.host(), w.pick("*", "*", "*.test", "far.test", "shared.test"), 1+w.IntN(2))
	}
}

// address is one that a message may be from, or be sent or forwarded to.
func (w *world) address() string {
	return w.pick("m0", "m1", "m2", "m3", "m4", "k0", "k1", "g0", "g1", "g2", "g2") + "@corp.test"
}

func (w *world) anyAddress() string {
	if w.IntN(2) == 0 {
		return w.address()
	}
	return w.pick("x@far.test", "y@far.test", "x@other.example", "x@shared.test", "m0@shared.test", "nobody@corp.test")
}

func (w *world) recipients() {
	restrictions := func() string {
		return w.sometimes(4, "restrictions: {"+w.pick("authenticatedSendersOnly: true", "acceptFrom: [g0]", `rejectFrom: ["@far.test"]`,
			"maxReceiveSize: 30000", "maxSendSize: 30000", "maxRecipients: 2")+"}, ")
	}
	w.object("Recipient", "boss", "addresses: [boss@corp.test], mailbox: {homeServer: paris-1}")
	for i := range 5 {
		w.object("Recipient", fmt.Sprint("m", i), "%s addresses: [m%[2]d@corp.test, m%[2]d@shared.test], mailbox: {%s homeServer: %s}", restrictions(), i,
			w.sometimes(3, "forwardTo: "+w.anyAddress()+", "+w.sometimes(2, "deliverAndForward: true, ")),
			w.pick("paris-1", "paris-1", "paris-1", "paris-2", "oslo-1", "rome-2"))
	}
	for i := range 2 {
		w.object("Recipient", fmt.Sprint("k", i), "%s addresses: [k%d@corp.test], contact: {targetAddress: %s}", restrictions(), i, w.anyAddress())
	}
	for i := range 3 {
		var members []string
		for range 3 {
			members = append(members, strings.TrimSuffix(w.address(), "@corp.test"))
		}
		slices.Sort(members)
		w.object("Recipient", fmt.Sprint("g", i), "%s addresses: [g%d@corp.test], group: {%s members: [%s]}", restrictions(), i,
			w.sometimes(2, "reportToOwner: true, owner: "+w.pick("m0", "boss")+", "), strings.Join(slices.Compact(members), ", "))
	}
}

func (w *world) comparison(journal bool) string {
	switch n := w.IntN(8); {
	case n == 0 && !journal:
		return w.pick("destination = local", "destination = far.test", "connector = c0", "nexthop = oslo-1", "kind != local")
	case n == 1:
		return w.pick("header.Subject ~ *red*", "client = 127.0.0.0/8", "virtualserver != smtp", "submitter = relay")
	case n <= 3:
		return w.pick("sender = boss@corp.test", "sender = m0@corp.test", "sender = @far.test", "sender = <>", "size > 30000", "priority = low",
			"submitter != scanner", "node = paris-1")
	}
	return "recipient = " + w.pick(w.anyAddress(), w.anyAddress(), "@far.test", "@shared.test")
}

func (w *world) rules() {
	w.matches = map[string]string{}
	for i := range 2 + w.IntN(5) {
		name := fmt.Sprint("r", i)
		action := w.pick("hold", "bounce", "redirect, to: "+w.host(), fmt.Sprintf(`redirect, to: "connector:c%d"`, w.IntN(4)), "journal, to: "+w.anyAddress())
		journal := strings.HasPrefix(action, "journal")
		w.matches[name] = w.comparison(journal) + w.sometimes(2, w.pick(" and ", " and not ", " or ")+w.comparison(journal))
		w.object("MailRule", name, "%s match: %q, action: %s",
			w.sometimes(8, w.pick("servers: [oslo-1], ", "servers: [paris-1], ", `expires: "2001-01-01T00:00:00Z", `)), w.matches[name], action)
	}
}

// letter is a message to one address.
type letter struct {
	id, from, to, priority, text string
	local                        bool // a program on the server makes it; otherwise it comes by SMTP
}

func (w *world) letter(n int) letter {
	l := letter{id: fmt.Sprintf("m%d@letters.test", n), to: w.anyAddress(), priority: w.pick("normal", "normal", "low", "high"), local: w.IntN(3) == 0}
	if w.IntN(6) > 0 {
		l.from = w.pick(w.anyAddress(), "m0@corp.test", "x@far.test")
	}
	l.text = fmt.Sprintf("From: a@letters.test\r\nMessage-ID: <%s>\r\nImportance: %s\r\nSubject: %s\r\n\r\ntext\r\n%s",
		l.id, l.priority, w.pick("red", "green"), w.sometimes(4, strings.Repeat("a line of text\r\n", 3000)))
	return l
}
