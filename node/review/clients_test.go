package review

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/observe/devices"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// recordingNodes is a cluster in which only the server mail has had clients.
type recordingNodes struct {
	Nodes
	answer  *trackingv1.GetDeviceRecordsResponse
	missing map[string]string
	asked   bool
}

func (n *recordingNodes) Sessions(context.Context) (map[string]*trackingv1.GetDeviceRecordsResponse, map[string]string) {
	n.asked = true
	records := map[string]*trackingv1.GetDeviceRecordsResponse{"mail": n.answer, "branch": {}}
	for name := range n.missing {
		delete(records, name)
	}
	return records, n.missing
}

func sessionsAtMail(sessions ...*trackingv1.ClientSession) *recordingNodes {
	return &recordingNodes{answer: &trackingv1.GetDeviceRecordsResponse{Sessions: sessions}}
}

func clientsMX(spec string) string {
	return "{kind: VirtualServer, name: mx, spec: {server: mail, " + spec + "}}\n"
}

const (
	officeRelay = "relay: {networks: [10.0.0.0/24]}"
	annAccount  = `{kind: Account, name: ann, spec: {password: "correct horse battery", sendAs: ["@example.test"]}}` + "\n"
)

// sessionFrom has sent 2,000 bytes to the Internet and to a mailbox.
func sessionFrom(ip string, adapt ...func(*trackingv1.ClientSession)) *trackingv1.ClientSession {
	s := &trackingv1.ClientSession{Client: ip, Local: "10.0.0.1:25", Hello: "scanner", Sender: "scan@example.test",
		Recipients: []*trackingv1.SessionRecipient{{Address: "x@far.test", Size: 2000}, {Address: "bo@example.test", Size: 2000}}}
	for _, f := range adapt {
		f(s)
	}
	return s
}

func withHabits(habits ...string) func(*trackingv1.ClientSession) {
	return func(s *trackingv1.ClientSession) { s.Habits = habits }
}

func asAnn(s *trackingv1.ClientSession) {
	s.Account, s.Mechanism, s.Source, s.Habits = "ann", "PLAIN", "account", []string{"STARTTLS"}
}

// clientWarnings applies before to the relay, and reviews change.
func clientWarnings(t *testing.T, nodes Nodes, before, change string) []string {
	t.Helper()
	stored := objects{}
	stored.apply(t, relay+"\n"+clientsMX(officeRelay)+before)
	changes := stored.apply(t, change)
	return Report{Warnings: only(t, (*comparison).recentClients, Request{Stored: stored.inMemory(), Changes: changes, Nodes: nodes})}.Texts()
}

func TestANewListOfNetworksNamesTheClientsThatItRefuses(t *testing.T) {
	nodes := sessionsAtMail(sessionFrom("10.0.0.7"), sessionFrom("10.0.0.6"), sessionFrom("10.0.0.200"), sessionFrom("10.0.0.8", asAnn))
	got := clientWarnings(t, nodes, annAccount+"{kind: Device, name: scanner-2, spec: {addresses: [10.0.0.6]}}",
		"delete Device scanner-2\n"+clientsMX("relay: {networks: [10.0.0.128/25], authenticatedMayNot: true}"))
	want := "this change refuses 3 recent clients: scanner-2 (10.0.0.6), 10.0.0.7, account ann (10.0.0.8), " +
		"with 550 5.7.1 Unable to relay for x@far.test (relay of VirtualServer/mx)"
	if len(got) != 1 || got[0] != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWhatAChangeDoesToARecentClient(t *testing.T) {
	const refuses, mayRefuse = "this change refuses 1 recent client: 10.0.0.7, ", "this change may refuse 1 recent client: 10.0.0.7, depending on "
	const refusesAnn = "this change refuses 1 recent client: account ann (10.9.0.8), "
	mx := func(spec string) string { return clientsMX(officeRelay + ", " + spec) }
	rule := func(spec string) string { return "{kind: MailRule, name: r, spec: {" + spec + "}}\n" }
	plain := sessionFrom("10.0.0.7")
	with := func(f func(*trackingv1.ClientSession)) *trackingv1.ClientSession { return sessionFrom("10.0.0.7", f) }
	ann := sessionFrom("10.9.0.8", asAnn)
	annByAPI := sessionFrom("10.9.0.8", asAnn, withHabits("API"), func(s *trackingv1.ClientSession) { s.Local = "10.0.0.1:443" })
	large := with(func(s *trackingv1.ClientSession) { s.Recipients[1].Size = 5 << 20 })
	onlyLarge := func(s *trackingv1.ClientSession) {
		s.Recipients = []*trackingv1.SessionRecipient{{Address: "x@far.test", Size: 5 << 20, SmallestSize: 4 << 20}}
	}
	internet := func(spec string) string {
		return connector("internet", `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test], `+spec) + "\n"
	}
	bo := func(spec string) string { return recipient("bo", "bo@example.test", spec) }
	cy := func(department string) string {
		return recipient("cy", "cy@example.test", "mailbox: {homeServer: mail}, person: {department: "+department+"}")
	}
	newX := func(spec string) string { return recipient("x", "x@far.test", spec) }
	// want has the beginning of the only warning and a later part of it, divided by "...".
	for name, c := range map[string]struct {
		session              *trackingv1.ClientSession
		before, change, want string
	}{
		"another network is added": {plain, "", clientsMX("relay: {networks: [10.0.0.0/24, 10.1.0.0/24]}"), ""},
		"it becomes a Device":      {plain, "", clientsMX("relay: {networks: [10.1.0.0/24]}") + "{kind: Device, name: d, spec: {addresses: [10.0.0.7], virtualServers: [mx]}}", ""},
		"it was refused already":   {sessionFrom("10.5.0.7", func(s *trackingv1.ClientSession) { s.Recipients = s.Recipients[:1] }), "", mx("state: paused"), ""},
		"it never relayed":         {with(func(s *trackingv1.ClientSession) { s.Recipients = s.Recipients[1:] }), "", clientsMX("greeting: hello"), ""},
		"another listener takes it": {plain, "", "{kind: VirtualServer, name: new, spec: {server: mail, clients: [10.0.0.7]}}",
			refuses + "with 550 5.7.1...(relay of VirtualServer/new)"},
		"the port moves":   {plain, "", mx(`bindings: [":2525"]`), refuses + "because no virtual server listens on port 25 (Server/mail)"},
		"a port is added":  {plain, "", mx(`bindings: [":25", ":2525"]`), ""},
		"stopped":          {plain, "", mx("state: stopped"), refuses + "because the virtual server is stopped (VirtualServer/mx)"},
		"paused":           {plain, "", mx("state: paused"), "this change defers the mail of 1 recent client: 10.0.0.7, with 421...(state of VirtualServer/mx)"},
		"a removed server": {plain, "", "delete VirtualServer mx\ndelete Server mail", refuses + "because the server is removed"},
		"a drained server": {plain, "", "{kind: Server, name: mail, spec: {routingGroup: paris, fqdn: mail.example.test, drain: hard}}",
			"this change defers the mail of 1 recent client: 10.0.0.7, with 421...(Server/mail)"},
		"a drained site": {plain, "", "{kind: RoutingGroup, name: paris, spec: {drain: hard}}",
			"this change defers the mail of 1 recent client: 10.0.0.7, with 421...(RoutingGroup/paris)"},
		"a drained connector": {plain, "", internet("drain: hard"), ""},

		"a size limit":                      {large, "", mx("limits: {maxMessageSize: 1MiB}"), refuses + "with 552...(limits.maxMessageSize of VirtualServer/mx)"},
		"a size limit above its mail":       {plain, "", mx("limits: {maxMessageSize: 1MiB}"), ""},
		"a size limit on another route":     {large, "", internet("restrictions: {maxMessageSize: 1MiB}"), ""},
		"a size limit on its route":         {with(func(s *trackingv1.ClientSession) { s.Recipients[0].Size = 5 << 20 }), "", internet("restrictions: {maxMessageSize: 1MiB}"), refuses + "with 552"},
		"a size that was too large already": {large, mx("limits: {maxMessageSize: 1MiB}"), mx("limits: {maxMessageSize: 1MiB}, tls: {required: true}"), refuses + "with 530"},
		"a size limit, and no SIZE": {sessionFrom("10.0.0.7", onlyLarge, withHabits("no SIZE")), "", mx("limits: {maxMessageSize: 1MiB}"),
			refuses + "with 552...(limits.maxMessageSize of VirtualServer/mx)"},
		"a limit on its route, and no SIZE": {sessionFrom("10.0.0.7", onlyLarge, withHabits("no SIZE")), "", internet("restrictions: {maxMessageSize: 1MiB}"),
			"this change bounces the mail of 1 recent client: 10.0.0.7, with 5.2.3"},
		"all its mail was too large already": {with(onlyLarge), mx("limits: {maxMessageSize: 1MiB}"), mx("limits: {maxMessageSize: 1MiB}, tls: {required: true}"), ""},
		"a quota below its mail":             {large, "", bo("mailbox: {homeServer: mail, quota: {size: 1MiB}}"), refuses + "with 552 5.2.3"},
		"a quota above its mail":             {plain, "", bo("mailbox: {homeServer: mail, quota: {size: 1MiB}}"), mayRefuse + "how full"},
		"a quota that stays":                 {plain, bo("mailbox: {homeServer: mail, quota: {size: 1MiB}}"), mx("greeting: hello"), ""},
		"a filter that nobody fits":          {plain, "", bo("group: {filter: department = Sales}"), refuses + "with 550 5.2.4"},
		"a filter that somebody fits":        {plain, cy("Sales"), bo("group: {filter: department = Sales}"), ""},
		"the last member of a filter leaves": {plain, cy("Sales") + bo("group: {filter: department = Sales}"), cy("Legal"), refuses + "with 550 5.2.4"},
		"a limit of recipients":              {with(func(s *trackingv1.ClientSession) { s.Recipients[0].OtherRecipients = 5 }), "", mx("limits: {maxRecipients: 5}"), "this change defers...452"},
		"one recipient in each message":      {plain, "", mx("limits: {maxRecipients: 1}"), ""},
		"TLS is required, and used":          {with(withHabits("STARTTLS")), "", mx("tls: {required: true}"), ""},
		"TLS begins at once":                 {with(withHabits("STARTTLS")), "", mx("tls: {implicit: true}"), refuses + "because...(tls.implicit of VirtualServer/mx)"},
		"only TLS 1.3":                       {with(withHabits("STARTTLS", "before TLS 1.3")), "", mx("tls: {onlyTls13: true}"), refuses + "because...onlyTls13"},
		"STARTTLS is hidden":                 {with(withHabits("STARTTLS")), "", mx("tls: {hiddenFrom: [10.0.0.7]}"), mayRefuse + "whether they send without STARTTLS"},
		"old TLS ends":                       {with(withHabits("STARTTLS", "old TLS")), mx("oldDevices: {tls: true}"), mx("oldDevices: {}"), refuses + "because...(oldDevices.tls of"},
		"bare line feeds end":                {with(withHabits("bare LF")), mx("oldDevices: {bareLineFeeds: true}"), mx("oldDevices: {}"), refuses + "with 500...(oldDevices of"},
		"bare line feeds in content end":     {with(withHabits("bare LF in content")), mx("oldDevices: {bareLineFeeds: true}"), mx("oldDevices: {}"), refuses + "with 554"},
		"they are repaired instead":          {with(withHabits("bare LF in content")), mx("oldDevices: {bareLineFeeds: true}"), mx("protocol: {lineEnds: repair}"), ""},
		"it needs no allowance":              {plain, mx("oldDevices: {tls: true, bareLineFeeds: true}"), mx("greeting: hello"), ""},
		"it sends no EHLO":                   {with(withHabits("no EHLO")), mx("oldDevices: {}"), mx("greeting: hello"), refuses + "with 503"},
		"it doubles brackets":                {with(withHabits("wrapped paths")), mx("oldDevices: {}"), mx("greeting: hello"), refuses + "with 501"},
		"it writes a blank":                  {with(withHabits("loose paths")), "", mx("protocol: {strictPaths: true}"), refuses + "with 501"},
		"its sender has no domain":           {with(func(s *trackingv1.ClientSession) { s.Sender = "scan" }), mx("oldDevices: {senderDomain: example.test}"), mx("oldDevices: {}"), refuses + "with 501"},
		"another setting adds the domain":    {with(func(s *trackingv1.ClientSession) { s.Sender = "scan" }), mx("oldDevices: {senderDomain: example.test}"), mx("completeAddresses: true"), ""},
		"it is taken for a proxy":            {plain, "", mx("protocol: {proxyNetworks: [10.0.0.0/24]}"), refuses + "because the server waits for a PROXY header"},
		"its proxy is no longer believed":    {with(func(s *trackingv1.ClientSession) { s.Proxy, s.Habits = "10.3.0.1", []string{"PROXY"} }), mx("protocol: {proxyNetworks: [10.3.0.1]}"), mx("greeting: hello"), refuses + "because the PROXY header of 10.3.0.1"},
		"the container's address is refused": {with(func(s *trackingv1.ClientSession) { s.OwnAddress = true }), "{kind: Organization, name: example, spec: {distrustOwnAddress: false}}", "{kind: Organization, name: example, spec: {distrustOwnAddress: true}}", refuses + "with 550"},

		"its name still matches":   {with(func(s *trackingv1.ClientSession) { s.HostName = new("a.corp.test") }), "", clientsMX("relay: {domains: [corp.test]}"), ""},
		"it has no name":           {with(func(s *trackingv1.ClientSession) { s.HostName = new("") }), "", clientsMX("relay: {domains: [corp.test]}"), refuses + "with 550"},
		"its name is not known":    {plain, "", clientsMX("relay: {domains: [corp.test]}"), mayRefuse + "their host names"},
		"a new milter":             {plain, "", mx("milters: [{address: 'inet:127.0.0.1:8891'}]"), mayRefuse + "the answer of a milter"},
		"a milter that stays":      {plain, mx("milters: [{address: 'inet:127.0.0.1:8891'}]"), mx("greeting: hello, milters: [{address: 'inet:127.0.0.1:8891'}]"), ""},
		"a check by DNS":           {plain, "", mx("checks: [{refuse: [unknown-helo]}]"), mayRefuse + "a check"},
		"a check that it bypasses": {plain, "", mx("checks: [{match: 'helo = scanner', action: OK}, {refuse: [unknown-helo]}]"), ""},
		"a check at the end":       {plain, "", mx("checks: [{stage: end, action: REJECT}]"), refuses + "with 5...(checks[0] of"},
		"a check that holds":       {plain, "", mx("checks: [{action: HOLD}]"), "this change holds the mail of 1 recent client: 10.0.0.7, by checks[0]"},
		"a check that discards":    {plain, "", mx("checks: [{action: DISCARD}]"), "this change discards the mail of 1 recent client: 10.0.0.7, "},
		"a rule that holds":        {plain, "", rule("match: 'sender = scan@example.test', action: hold"), "this change holds the mail of 1 recent client...(MailRule/r)"},
		"a rule that bounces":      {plain, "", rule("match: 'sender = scan@example.test', action: bounce"), "this change bounces the mail of 1 recent client...(MailRule/r)"},
		"a rule for others":        {plain, "", rule("match: 'sender = other@example.test', action: refuse"), ""},
		"a rule on the header":     {plain, "", rule("match: 'header.subject = x', action: refuse"), mayRefuse + "the content of their mail"},

		"a new mailbox":               {plain, "", newX("mailbox: {homeServer: mail}"), ""},
		"a new mailbox with a quota":  {with(onlyLarge), "", newX("mailbox: {homeServer: mail, quota: {size: 1MiB}}"), refuses + "with 552 5.2.3"},
		"a new mailbox with a limit":  {with(onlyLarge), "", newX("mailbox: {homeServer: mail}, restrictions: {maxReceiveSize: 1MiB}"), refuses + "with 552"},
		"a new group without members": {plain, "", newX("group: {filter: department = Sales}"), refuses + "with 550 5.2.4"},
		"a new alias that meets a rule": {plain, rule("match: 'recipient = cy@example.test', action: hold"),
			recipient("cy", "cy@example.test, x@far.test", "mailbox: {homeServer: mail}"), "this change holds the mail of 1 recent client...(MailRule/r)"},

		"a deleted Account":     {ann, annAccount, "delete Account ann", refusesAnn + "because the Account does not exist"},
		"a disabled Account":    {ann, annAccount, `{kind: Account, name: ann, spec: {disabled: true}}`, refusesAnn + "because the Account is disabled"},
		"other senders":         {ann, annAccount, `{kind: Account, name: ann, spec: {sendAs: [ann@example.test]}}`, refusesAnn + "with 550...(sendAs of the Account)"},
		"its own sender":        {ann, annAccount, `{kind: Account, name: ann, spec: {sendAs: [scan@example.test]}}`, ""},
		"a new password":        {ann, annAccount, `{kind: Account, name: ann, spec: {password: "another long password", sendAs: ["@example.test"]}}`, "this change may refuse...new password"},
		"AUTH is switched off":  {ann, annAccount, mx("protocol: {without: [AUTH]}"), refusesAnn + "with 502"},
		"the API is closed":     {annByAPI, annAccount + mx(`api: {bindings: [":443"]}`), mx("greeting: hello"), refusesAnn + "because no virtual server listens on port 443"},
		"the API keeps running": {annByAPI, annAccount + mx(`api: {bindings: [":443"]}`), mx(`api: {bindings: [":443"]}, bindings: [":26"]`), ""},
	} {
		t.Run(name, func(t *testing.T) {
			got := clientWarnings(t, sessionsAtMail(c.session), c.before, c.change)
			begin, later, _ := strings.Cut(c.want, "...")
			if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || !strings.HasPrefix(got[0], begin) || !strings.Contains(got[0], later)) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestTheRecordsOfAnOlderNodeAreReplayedToo(t *testing.T) {
	sender := func(ip string, age time.Duration, needs ...string) *trackingv1.SenderRecord {
		return &trackingv1.SenderRecord{Address: ip, Sent: &trackingv1.Sent{
			LastUnix: time.Now().Add(-age).Unix(), VirtualServer: "mx", Hello: "scanner", Sender: "scan@example.test", Needs: needs}}
	}
	nodes := &recordingNodes{answer: &trackingv1.GetDeviceRecordsResponse{Senders: []*trackingv1.SenderRecord{
		sender("10.0.0.6", time.Hour, "tls"), sender("10.0.0.7", 29*24*time.Hour), sender("10.0.0.8", 31*24*time.Hour)}}}
	for change, want := range map[string]string{
		clientsMX("oldDevices: {tls: true}"):                            "this change refuses 2 recent clients: 10.0.0.6, 10.0.0.7, with 550",
		clientsMX(officeRelay):                                          "this change refuses 1 recent client: 10.0.0.6, because",
		clientsMX(officeRelay + ", oldDevices: {tls: true}, fqdn: a.b"): "",
	} {
		got := strings.Join(clientWarnings(t, nodes, clientsMX(officeRelay+", oldDevices: {tls: true}"), change), "\n")
		if !strings.HasPrefix(got, want) || strings.Contains(got, "\n") || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
	}
}

func TestASilentNodeIsNamedOnlyIfTheChangeCouldRefuseItsClients(t *testing.T) {
	const before = annAccount + "{kind: Device, name: d, spec: {addresses: [10.7.0.1], virtualServers: [mx]}}"
	for change, matters := range map[string]bool{
		clientsMX("relay: {networks: [10.0.0.0/25]}"):                           true,
		clientsMX(officeRelay + ", connectionControl: {networks: [10.0.0.77]}"): true,
		clientsMX(officeRelay + ", tls: {required: true}"):                      true,
		clientsMX(officeRelay + ", limits: {maxMessageSize: 10MiB}"):            true,
		"{kind: Account, name: ann, spec: {sendAs: [ann@example.test]}}":        true,
		"delete Device d": true,
		"{kind: MessageFilter, name: f, spec: {senders: [a@b.test]}}":                true,
		clientsMX("relay: {networks: [10.0.0.0/16]}"):                                false,
		clientsMX(officeRelay + ", greeting: hello"):                                 false,
		"{kind: Device, name: e, spec: {addresses: [10.7.0.2]}}":                     false,
		connector("partner", `addressSpaces: ["SMTP:p.test"], smartHosts: [p.test]`): false,
	} {
		silent := &recordingNodes{missing: map[string]string{"mail": "no answer\nwithin 2s"}}
		for want, nodes := range map[string]Nodes{"because mail did not answer (no answer within 2s)": silent, "because no node was asked": nil} {
			got := clientWarnings(t, nodes, before, change)
			if said := len(got) == 1 && strings.HasSuffix(got[0], want); said != matters || !matters && len(got) > 0 {
				t.Errorf("%s: got %q", change, got)
			}
		}
	}
}

func TestClosingAnOpenRelaySaysThatItsClientsAreNotKnown(t *testing.T) {
	const open = "relay: {allExcept: true, force: true}"
	if got := clientWarnings(t, sessionsAtMail(), clientsMX(open), clientsMX(officeRelay)); len(got) != 1 || !strings.Contains(got[0], "relay.allExcept") {
		t.Errorf("got %q", got)
	}
	if got := clientWarnings(t, sessionsAtMail(), clientsMX(open), clientsMX(open+", greeting: hello")); len(got) > 0 {
		t.Errorf("a new greeting: got %q", got)
	}
}

func TestNoNodeIsAskedForClientsIfTheChangeCannotStopAny(t *testing.T) {
	for _, change := range []string{
		recipient("cy", "cy@example.test", "mailbox: {homeServer: mail}"),
		`{kind: Account, name: bob, spec: {password: "correct horse battery"}}`,
		"{kind: Device, name: d, spec: {addresses: [10.7.0.1], owner: ann}}",
		`{kind: Webhook, name: w, spec: {url: "https://hooks.example.test/"}}`,
	} {
		nodes := sessionsAtMail()
		clientWarnings(t, nodes, "{kind: Device, name: d, spec: {addresses: [10.7.0.1]}}", change)
		if nodes.asked {
			t.Errorf("%s: the nodes were asked", change)
		}
	}
}

func TestTheWordsOfAClientStayOnOneLine(t *testing.T) {
	s := sessionFrom("10.9.0.8", asAnn, func(s *trackingv1.ClientSession) { s.Account = "a\x1b[2J\nwarning: b" })
	got := clientWarnings(t, sessionsAtMail(s),
		clientsMX("authentication: {dovecotSocket: /run/auth}, senderPolicy: {anyAddress: true}"), clientsMX("greeting: hello"))
	if len(got) != 1 || strings.ContainsAny(got[0], "\x1b\n") {
		t.Errorf("got %q", got)
	}
}

// manyDevices has a session for each device, and the Device objects.
func manyDevices(n int) (sessions []*trackingv1.ClientSession, objects string) {
	var text strings.Builder
	for i := range n {
		ip := fmt.Sprintf("10.%d.%d.%d", 1+i>>16, i>>8&255, i&255)
		sessions = append(sessions, sessionFrom(ip))
		fmt.Fprintf(&text, "{kind: Device, name: d%d, spec: {addresses: [%s], virtualServers: [mx]}}\n", i, ip)
	}
	return sessions, text.String()
}

func TestASampleOfClientsIsCalledOne(t *testing.T) {
	sessions, _ := manyDevices(maxReplays / 4)
	const wide = "relay: {networks: [10.0.0.0/8]}"
	got := clientWarnings(t, sessionsAtMail(sessions...), clientsMX(wide), clientsMX(officeRelay))
	if len(got) != 2 || !strings.Contains(got[0], " more, with 550") || !strings.Contains(got[1], fmt.Sprintf("of %d sessions", len(sessions))) {
		t.Errorf("got %q", got)
	}
	nodes := sessionsAtMail(sessions[:1]...)
	nodes.answer.SessionsLeftOut = 5
	if got := clientWarnings(t, nodes, clientsMX(wide), clientsMX("relay: {networks: [10.1.0.0/16]}")); len(got) != 1 || !strings.Contains(got[0], "1 of 6 sessions") {
		t.Errorf("sessions that the node has left out: got %q", got)
	}
	if got := clientWarnings(t, nodes, clientsMX(wide), clientsMX(wide+", greeting: hello")); len(got) > 0 {
		t.Errorf("a harmless change: got %q", got)
	}
}

func TestTheSendersOfABusyClientAreCalledASample(t *testing.T) {
	recorder := devices.Open(filepath.Join(t.TempDir(), "records"), zap.NewNop(), time.Now())
	send := func(s *trackingv1.ClientSession) {
		s.LastUnix = time.Now().Unix()
		recorder.Session(netip.MustParseAddr(s.Client), s)
	}
	send(sessionFrom("10.0.0.6"))
	for i := range 9 {
		send(sessionFrom("10.0.0.7", func(s *trackingv1.ClientSession) { s.Sender = fmt.Sprintf("app%d@example.test", i) }))
		send(sessionFrom("10.0.0.8", asAnn, func(s *trackingv1.ClientSession) { s.Recipients[0].Address = fmt.Sprintf("x%d@far.test", i) }))
	}
	const sample = "this change may stop other mail of %s, because only a sample of each client's senders and recipients is recorded"
	both, ann := fmt.Sprintf(sample, "2 busy clients (10.0.0.7, account ann (10.0.0.8))"), fmt.Sprintf(sample, "1 busy client (account ann (10.0.0.8))")
	rule := func(sender, action string) string {
		return "{kind: MailRule, name: r, spec: {match: 'sender = " + sender + "', action: " + action + "}}"
	}
	for change, want := range map[string]string{
		rule("app0@example.test", "refuse"):  both,
		rule("app0@example.test", "discard"): both,
		rule("app8@example.test", "refuse"):  ann, // The other client is named as a loss.
		clientsMX(officeRelay + ", checks: [{match: 'sender = app0@example.test', action: REJECT}]"):                                          both,
		connector("internet", `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test], restrictions: {rejectFrom: [app0@example.test]}`): both,
		"{kind: Account, name: ann, spec: {sendAs: [scan@example.test]}}":                                                                     ann,

		rule("app0@example.test", "journal, to: bo@example.test"): "",
		clientsMX("relay: {networks: [10.0.0.0/25]}"):             "",
		clientsMX(officeRelay + ", greeting: hello"):              "",
	} {
		got := clientWarnings(t, &recordingNodes{answer: recorder.Sessions(time.Now())}, annAccount, change)
		if want == "" && len(got) > 0 || want != "" && !slices.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
	}
}

func BenchmarkRecentClients(b *testing.B) {
	sessions, devices := manyDevices(5000)
	for name, spec := range map[string]string{"harmless": "greeting: hello", "refuses all": "tls: {required: true}", "refuses one": "connectionControl: {networks: [10.1.0.7]}"} {
		b.Run(name, func(b *testing.B) {
			stored := objects{}
			stored.apply(b, relay+"\n"+clientsMX(officeRelay)+devices)
			req := Request{Changes: stored.apply(b, clientsMX(officeRelay+", "+spec)), Stored: stored.inMemory(), Nodes: sessionsAtMail(sessions...)}
			for b.Loop() {
				got := review(b.Context(), req, []check{{run: (*comparison).recentClients}}).Texts()
				if (len(got) == 0) != (name == "harmless") || slices.ContainsFunc(got, func(w string) bool { return strings.Contains(w, "sample") }) {
					b.Fatal(got)
				}
			}
		})
	}
}

// The precheck of a session must know that the client is trusted, because a stranger gets no reserved connector.
func TestALimitOfOneTenantSparesTheOther(t *testing.T) {
	const provider = `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test]`
	ofShop := sessionFrom("10.0.0.6", func(s *trackingv1.ClientSession) { s.Sender = "orders@shop.test" })
	got := clientWarnings(t, sessionsAtMail(ofShop, sessionFrom("10.0.0.7")), connector("shop", provider+`, senders: ["@shop.test"]`),
		connector("internet", provider+", restrictions: {maxMessageSize: 1000}"))
	if len(got) != 1 || !strings.HasPrefix(got[0], "this change refuses 1 recent client: 10.0.0.7, with 552") {
		t.Errorf("got %q", got)
	}
}
