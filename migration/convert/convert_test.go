package convert

import (
	"slices"
	"strings"
	"testing"

	"go4.org/netipx"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// afterInit is an organisation like the one that `postroad init` makes, with a second site.
const afterInit = `
- {kind: Organization, name: corp, spec: {maxMessageSize: 50MiB}}
- {kind: RoutingGroup, name: office}
- {kind: RoutingGroup, name: oslo}
- {kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.corp.example}}
- {kind: Server, name: oslo-1, spec: {routingGroup: oslo, fqdn: oslo-1.corp.example}}
- {kind: VirtualServer, name: mx, spec: {server: relay}}
- {kind: VirtualServer, name: printers, spec: {server: oslo-1}}
- {kind: SMTPConnector, name: internet, spec: {routingGroup: office, addressSpaces: ["*"], localBridgeheads: [relay]}}
- {kind: Account, name: ada}
`

func decode(t interface{ Fatal(...any) }, text string) []*directory.Object {
	objs, err := document.DecodeYAML(strings.NewReader(text), "test")
	if err != nil {
		t.Fatal(err, "\n", text)
	}
	return objs
}

// fill converts a small relay, and returns the names that its objects got.
func fill(t *testing.T, target Target) (*Result, string) {
	t.Helper()
	r, err := New("Postfix", "old.corp.example", target)
	if err != nil {
		t.Fatal(err)
	}
	names := []string{
		r.Add("smtp", "a", &directoryv1.VirtualServer{Limits: &directoryv1.InboundLimits{MaxMessageSize: 60 << 20}}),
		r.Add("Printers", "b", &directoryv1.VirtualServer{Clients: []string{"10.0.0.0/8"}}),
		r.Add("out", "c", &directoryv1.SMTPConnector{AddressSpaces: []*directoryv1.AddressSpace{{Pattern: "*"}}}),
		r.Add("No spam!", "d", &directoryv1.MailRule{Match: "size > 1M", Action: directoryv1.MailRuleAction_MAIL_RULE_ACTION_HOLD}),
	}
	if err := r.Finish(); err != nil {
		t.Fatal(err)
	}
	return r, strings.Join(names, " ")
}

func TestAFileOfItsOwnReplacesNothing(t *testing.T) {
	r, names := fill(t, Target{})
	if names != "old-smtp old-printers old-out old-no-spam" {
		t.Errorf("names are %s", names)
	}
	for _, existing := range [][]*directory.Object{directory.WithOrganization(nil), decode(t, afterInit)[:8]} {
		if problems := directory.Validate(slices.Concat(existing, decode(t, r.File()))); len(problems) > 0 {
			t.Error(problems)
		}
	}
	if !strings.Contains(r.File(), "servers: [old]") || !strings.Contains(r.File(), "scope: ") {
		t.Errorf("the rule or the connector would act on other servers:\n%s", r.File())
	}
}

func TestAnExistingServerTakesOver(t *testing.T) {
	existing := decode(t, afterInit)
	r, names := fill(t, Target{Existing: existing, Server: "Relay"})
	if names != "mx printers-2 internet no-spam" {
		t.Errorf("names are %s", names)
	}
	if report := r.Report(); r.Count(NotPossible) != 1 || !strings.Contains(report, "above 50MiB") {
		t.Errorf("the organisation's size limit should be reported:\n%s", report)
	}
	if _, again := fill(t, Target{Existing: r.place.with(r.Objects()), Server: "relay"}); again != names {
		t.Errorf("a second conversion names its objects %s", again)
	}
	if r, _ = fill(t, Target{Existing: existing, Server: "oslo-1"}); !strings.Contains(r.Report(), "connector internet serves these addresses too") {
		t.Errorf("the other site's connector should be reported:\n%s", r.Report())
	}
	for server, want := range map[string]string{"": "--server", "x": "it has relay, oslo-1"} {
		if _, err := New("Postfix", "old.example", Target{Existing: existing, Server: server}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("server %q: %v", server, err)
		}
	}
}

// Apply deletes nothing, so the clients of a connector that the source has lost would go on relaying.
func TestLeftoversAreReported(t *testing.T) {
	first, _ := fill(t, Target{Existing: decode(t, afterInit), Server: "relay"})
	r, err := New("Postfix", "old.corp.example", Target{Existing: first.place.with(first.Objects()), Server: "relay"})
	if err != nil {
		t.Fatal(err)
	}
	r.Add("smtp", "a", &directoryv1.VirtualServer{})
	if err := r.Finish(); err != nil || !strings.Contains(r.File(), "VirtualServer/printers-2") || strings.Contains(r.File(), "VirtualServer/mx") {
		t.Errorf("%v\n%s", err, r.File())
	}
}

func TestEverySpellingOfAllAddressesIsOnePort(t *testing.T) {
	existing := &directoryv1.VirtualServer{Bindings: []string{"0.0.0.0:25"}}
	for binding, want := range map[string]bool{":25": true, "[::]:25": true, "192.0.2.1:25": true, ":587": false} {
		if got := samePort(existing, &directoryv1.VirtualServer{Bindings: []string{binding}}); got != want {
			t.Errorf("%s: same port is %v", binding, got)
		}
	}
}

func TestAnyTextStaysText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.OneOf(rapid.String(), rapid.StringMatching(`[a-c:,#\[\]{}?&*!|>'"%@ \n\r\x85\x{2028}-]{0,12}`)).Draw(t, "text")
		r, _ := New("Postfix", "old.example", Target{})
		r.Add(text, text, &directoryv1.MailRule{Reason: text, Headers: []*directoryv1.HeaderEdit{{Add: "X", Value: text}, {Remove: strings.Repeat("x", 100), Pattern: text}}})
		r.NotPossible(text, text, text)
		if got := decode(t, r.File()); !slices.EqualFunc(got, r.Objects(), func(a, b *directory.Object) bool { return proto.Equal(a, b) }) {
			t.Fatalf("read back %v from\n%s", got, r.File())
		}
	})
}

func TestPasswordsShareNoFile(t *testing.T) {
	r, _ := New("Postfix", "old.example", Target{Passwords: "/p"})
	got := []string{r.Password("../a", "1"), r.Password("a", "2"), r.Password("a", "1"), r.Password("a-2", "3")}
	if want := []string{"/p/a.password", "/p/a-2.password", "/p/a.password", "/p/a-2-2.password"}; !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestRelay(t *testing.T) {
	for ranges, want := range map[string]string{
		"10.0.0.1/8 172.16.0.0/12 127.0.0.0/8 44.0.0.0/8": "10.0.0.0/8 44.0.0.0/8 127.0.0.0/8 172.16.0.0/12",
		"::ffff:10.0.0.0/120 10.0.1.1-10.0.1.3 fc00::/7":  "10.0.0.0/24 10.0.1.1 10.0.1.2/31 fc00::/7",
		"0.0.0.0/0": "", "128.0.0.0/1": "", "44.0.0.0/7": "", "::/0": "", "2000::/4": "",
	} {
		var b netipx.IPSetBuilder
		for _, text := range strings.Fields(ranges) {
			r, err := ParseRange(text)
			if err != nil {
				t.Fatal(err)
			}
			b.AddRange(r)
		}
		set, _ := b.IPSet()
		if got, err := Relay("mynetworks", set); strings.Join(got, " ") != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %v, %v", ranges, got, err)
		}
	}
}

func TestRangesWithSubnetMasks(t *testing.T) {
	for _, text := range []string{"10.77.1.0(255.255.255.0)", "10.77.1.0/255.255.255.0", " 10.77.1.0 255.255.255.0 "} {
		if r, err := ParseRange(text); err != nil || FormatRange(r) != "10.77.1.0/24" {
			t.Errorf("%q: got %v, %v", text, r, err)
		}
	}
	if r, err := ParseRange("10.77.1.1 10.77.1.9"); err == nil {
		t.Errorf("two addresses became %v", r)
	}
}
