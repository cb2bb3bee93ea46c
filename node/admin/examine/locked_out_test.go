package examine

import (
	"cmp"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/observe/devices"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// officeRelay takes the settings of its virtual server in place of $SETTINGS.
const officeRelay = `
{kind: Organization, name: example}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.com}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: mail.example.com}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, localBridgeheads: [paris-1], addressSpaces: ["SMTP:*"], smartHosts: [smtp.example.net]}}
---
{kind: Account, name: shop, spec: {dovecot: true, sendAs: [shop@example.com]}}
---
{kind: Account, name: gone, spec: {dovecot: true, disabled: true}}
---
{kind: VirtualServer, name: mx, spec: {server: paris-1, bindings: ["127.0.0.1:2525"], $SETTINGS}}
`

const relayDenied = "550 5.7.1 Unable to relay for pat@partner.example"

// lockOut records that each session was accepted an hour ago, and that its address has just been refused.
func lockOut(t *testing.T, settings string, sessions ...*trackingv1.ClientSession) (*worldRig, *devices.Recorder) {
	return lockOutIn(t, officeRelay, settings, sessions...)
}

func lockOutIn(t *testing.T, objects, settings string, sessions ...*trackingv1.ClientSession) (*worldRig, *devices.Recorder) {
	r := newWorldRig(t, strings.Replace(objects, "$SETTINGS", settings, 1), "", "")
	now := time.Now()
	records := devices.Open(filepath.Join(t.TempDir(), "records"), zap.NewNop(), now)
	r.node.FormerClients = records.FormerClients
	for _, s := range sessions {
		s.LastUnix = now.Add(-time.Hour).Unix()
		records.Session(netip.MustParseAddr(s.Client), s)
	}
	for _, s := range sessions {
		records.TurnedAway(netip.MustParseAddr(s.Client), &trackingv1.RefusedClient{LastUnix: now.Add(-time.Minute).Unix(), VirtualServer: "mx", Reply: relayDenied})
	}
	return r, records
}

func scanFrom(address string) *trackingv1.ClientSession {
	return &trackingv1.ClientSession{Client: address, Local: "127.0.0.1:2525", Hello: "mfp.example.com", Sender: "scan@example.com",
		Recipients: []*trackingv1.SessionRecipient{{Address: "pat@partner.example", Size: 1000}}}
}

func TestWhichClientsAreLockedOut(t *testing.T) {
	type list = []*trackingv1.ClientSession
	scan := func() list { return list{scanFrom("10.1.0.7")} }
	user := func(account, sender string) *trackingv1.ClientSession {
		s := scanFrom("10.1.0.7")
		s.Account, s.Sender, s.Source, s.Mechanism = account, sender, "dovecot", "PLAIN"
		return s
	}
	device := func(address string) *trackingv1.ClientSession {
		s := scanFrom(address)
		s.NamedDevice = true
		return s
	}
	const anySender = "senderPolicy: {refuseOwnDomains: false}"
	const office, elsewhere = "relay: {networks: [10.1.0.0/16]}", "relay: {networks: [10.2.0.0/16]}, " + anySender
	const users = "authentication: {basicInClear: true, dovecotSocket: /run/auth}, senderPolicy: {ownAddressesOnly: true}"
	for name, c := range map[string]struct {
		settings string
		sessions list
		want     doctor.Result
		setting  string
	}{
		"network removed":         {elsewhere, scan(), doctor.Warn, "relay"},
		"all scanners":            {elsewhere, append(scan(), scanFrom("10.1.0.8")), doctor.Fail, "relay"},
		"relay by host name":      {"relay: {domains: [example.org]}, " + anySender, scan(), doctor.Warn, "relay"},
		"own domain as sender":    {"relay: {networks: [10.2.0.0/16]}", scan(), doctor.Warn, "senderPolicy.refuseOwnDomains"},
		"TLS required":            {office + ", tls: {required: true}", scan(), doctor.Warn, "tls.required"},
		"authentication required": {"authentication: {required: true}", scan(), doctor.Warn, "authentication.required"},
		"not in clients":          {office + ", clients: [10.2.0.0/16]", scan(), doctor.Warn, "clients"},
		"network blocked":         {office + ", connectionControl: {networks: [10.0.0.0/8]}", scan(), doctor.Warn, "connectionControl"},
		"sender not allowed":      {users, list{user("shop", "news@example.com")}, doctor.Warn, "sendAs"},
		"password needs TLS":      {"authentication: {dovecotSocket: /run/auth}", list{user("shop", "shop@example.com")}, doctor.Warn, "authentication.basicInClear"},
		"check":                   {office + ", checks: [{action: REJECT}]", scan(), doctor.Warn, "checks[0]"},
		"TLS from the start":      {office + ", tls: {implicit: true}", scan(), doctor.Warn, "tls.implicit"},
		"proxy expected":          {office + ", protocol: {proxyNetworks: [10.1.0.0/16]}", scan(), doctor.Warn, "protocol.proxyNetworks"},
		"devices pruned":          {elsewhere, list{device("10.1.0.7"), device("10.1.0.8"), device("10.1.0.9")}, doctor.Fail, "relay"},

		"change undone":           {office, scan(), doctor.Pass, ""},
		"only a lower size limit": {office + ", limits: {maxMessageSize: 500}", scan(), doctor.Pass, ""},
		"paused":                  {office + ", state: paused", scan(), doctor.Pass, ""},
		"stopped":                 {office + ", state: stopped", scan(), doctor.Pass, ""},
		"address blocked":         {office + ", connectionControl: {networks: [10.1.0.7]}", scan(), doctor.Pass, ""},
		"device removed":          {elsewhere, list{device("10.1.0.7")}, doctor.Pass, ""},
		"user's own mistake":      {users, list{user("shop", "shop@example.com")}, doctor.Pass, ""},
		"account disabled":        {users, list{user("gone", "gone@example.com")}, doctor.Pass, ""},
		"NAT with another sender": {users, append(scan(), user("shop", "shop@example.com")), doctor.Pass, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := lockOut(t, c.settings, c.sessions...)
			found := Run(t.Context(), "paris-1", r.node.worldExams(), Only([]string{doctor.ClientsLockedOut}))
			if len(found) != 1 || found[0].GetResult() != c.want {
				t.Fatalf("got %v, want %v", found, c.want)
			}
			if f := found[0]; c.want != doctor.Pass && (f.GetLastError() != relayDenied || !strings.Contains(f.GetCure(), "the setting "+c.setting+".")) {
				t.Errorf("got %v, want the reply and the setting %s", f, c.setting)
			}
		})
	}
}

func TestAConnectorCanLockClientsOut(t *testing.T) {
	const office = "relay: {networks: [10.1.0.0/16]}"
	for fields, want := range map[string]doctor.Result{
		"restrictions: {acceptFrom: [boss@example.com]}": doctor.Warn,
		"restrictions: {acceptFrom: [scan@example.com]}": doctor.Pass,
		"restrictions: {maxMessageSize: 500}":            doctor.Pass,
		"drain: hard":                                    doctor.Pass,
	} {
		r, _ := lockOutIn(t, strings.Replace(officeRelay, "smartHosts:", fields+", smartHosts:", 1), office, scanFrom("10.1.0.7"))
		found := Run(t.Context(), "paris-1", r.node.worldExams(), Only([]string{doctor.ClientsLockedOut}))
		if len(found) != 1 || found[0].GetResult() != want {
			t.Errorf("%s: got %v, want %v", fields, found, want)
		}
	}
}

func TestADrainedNodeLocksNobodyOut(t *testing.T) {
	drained := strings.Replace(officeRelay, "fqdn:", "drain: hard, fqdn:", 1)
	r, _ := lockOutIn(t, drained, "relay: {networks: [10.1.0.0/16]}", scanFrom("10.1.0.7"))
	if found := r.node.newWorld().lockedOut(t.Context()); len(found) > 0 {
		t.Errorf("got %v", found)
	}
}

func TestRefusalsThatAReplayCannotProveMustRepeat(t *testing.T) {
	type refusal = trackingv1.RefusedClient
	const office = "relay: {networks: [10.1.0.0/16]}"
	const milter, policy = office + ", milters: [{name: av, address: 'unix:/run/av'}]", office + ", checks: [{policyService: {address: 'unix:/run/grey'}}]"
	const small = office + ", limits: {maxMessageSize: 500}"
	byMilter := &refusal{Setting: "milters[av]", Reply: "550 5.7.1 Command rejected"}
	greylisted := &refusal{Setting: "checks[0]", Reply: "450 4.7.1 Greylisted"}
	tooLarge := &refusal{Setting: "limits.maxMessageSize", Reply: "552 5.3.4 Message too large"}
	unknown := func(to string) *refusal {
		return &refusal{Setting: "recipientFilter.acceptUnknown", Reply: "550 5.1.1 User unknown", Recipient: to}
	}
	for name, c := range map[string]struct {
		settings          string
		refusal           *refusal
		to                string // of the earlier mail
		clients, messages int
		apart             time.Duration
		want              string // in the fix
	}{
		"milter":                {milter, byMilter, "", 1, 3, 5 * time.Minute, "milters[av]"},
		"milter, three clients": {milter, byMilter, "", 3, 1, 0, "milters[av]"},
		"deferred for hours":    {policy, greylisted, "", 1, 3, time.Hour, "checks[0]"},
		"lower size limit":      {small, tooLarge, "", 1, 3, time.Hour, "Raise the limit"},
		"only recipient gone":   {office, unknown("gone@example.com"), "gone@example.com", 1, 3, time.Hour, "no longer exists"},

		"milter, two messages":     {milter, byMilter, "", 1, 2, time.Hour, ""},
		"milter, for a moment":     {milter, byMilter, "", 1, 20, time.Second, ""},
		"milter, two clients":      {milter, byMilter, "", 2, 1, 0, ""},
		"milter removed":           {office, byMilter, "", 1, 3, time.Hour, ""},
		"greylisting":              {policy, greylisted, "", 5, 3, 10 * time.Minute, ""},
		"one oversized scan":       {small, tooLarge, "", 1, 1, 0, ""},
		"larger than earlier mail": {office + ", limits: {maxMessageSize: 5000}", tooLarge, "", 3, 3, time.Hour, ""},
		"one mail to a leaver":     {office, unknown("gone@example.com"), "gone@example.com", 1, 1, 0, ""},
		"typos":                    {office, unknown("pta@example.com"), "gone@example.com", 3, 3, time.Hour, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r, records := lockOut(t, c.settings)
			began := time.Now().Add(-5 * time.Hour)
			for ip, n := netip.MustParseAddr("10.1.0.7"), 0; n < c.clients; ip, n = ip.Next(), n+1 {
				s := scanFrom(ip.String())
				s.LastUnix, s.Recipients[0].Address = began.Unix()-1, cmp.Or(c.to, "pat@partner.example")
				records.Session(ip, s)
				for i := range c.messages {
					refused := proto.CloneOf(c.refusal)
					refused.LastUnix, refused.MayRelay, refused.Messages = began.Add(time.Duration(i)*c.apart).Unix(), true, []uint32{uint32(i)}
					records.TurnedAway(ip, refused)
				}
			}
			found := r.node.newWorld().lockedOut(t.Context())
			if len(found) > 0 != (c.want != "") || c.want != "" && !strings.Contains(found[0].Cure, c.want) {
				t.Errorf("got %v, want a finding with %q, or none without that", found, c.want)
			}
		})
	}
}

func TestThousandsOfLockedOutClientsAreOneFinding(t *testing.T) {
	var sessions []*trackingv1.ClientSession
	for ip := netip.MustParseAddr("10.1.0.1"); len(sessions) < 5000; ip = ip.Next() {
		sessions = append(sessions, scanFrom(ip.String()))
	}
	r, records := lockOut(t, "relay: {networks: [10.2.0.0/16]}", sessions...)
	const want = "5000 clients that were sending mail are now refused: 10.1.0.1, 10.1.0.2, 10.1.0.3 and 4997 more."
	if found := r.node.newWorld().lockedOut(t.Context()); len(found) != 1 || found[0].Result != doctor.Fail || !strings.HasPrefix(found[0].Text, want) {
		t.Errorf("got %v, want a failure with %q", found, want)
	}
	other := scanFrom("10.2.0.1")
	other.LastUnix = time.Now().Unix()
	records.Session(netip.MustParseAddr(other.Client), other)
	if found := r.node.newWorld().lockedOut(t.Context()); len(found) != 1 || found[0].Result != doctor.Warn || found[0].Text != want {
		t.Errorf("after the mail of another client, got %v, want a warning with %q", found, want)
	}
}
