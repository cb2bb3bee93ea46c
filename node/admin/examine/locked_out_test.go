package examine

import (
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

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
		"devices pruned":          {elsewhere, list{device("10.1.0.7"), device("10.1.0.8"), device("10.1.0.9")}, doctor.Fail, "relay"},

		"change undone":           {office, scan(), doctor.Pass, ""},
		"only a lower size limit": {office + ", limits: {maxMessageSize: 500}", scan(), doctor.Pass, ""},
		"paused":                  {office + ", state: paused", scan(), doctor.Pass, ""},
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
