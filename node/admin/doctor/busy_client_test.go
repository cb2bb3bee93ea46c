package doctor

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestBusyClients(t *testing.T) {
	out := []string{"out"}
	for name, c := range map[string]struct {
		load ClientLoad
		want []string
	}{
		"an hour is fine": {ClientLoad{Waiting: 1800, Needs: time.Hour}, nil},
		"a long backlog":  {ClientLoad{Waiting: 19_400, Needs: 11 * time.Hour, Connectors: out}, []string{"from 192.0.2.1", "at least 11h", "--filter 'client = 192.0.2.1 and "}},
		"with a reserve": {ClientLoad{Messages: 1800, MessagesPerDay: 2000, Reached: true, HeldUntil: time.Unix(0, 0), Connectors: out, Reserving: out},
			[]string{"1800 of the 2000 messages", "is deferred until 1970-01-01", "SMTPConnector out reserveQuota=false"}},
		"without a reserve": {ClientLoad{Messages: 90, MessagesPerDay: 2000, Recipients: 9000, RecipientsPerDay: 10_000, Reached: true, Connectors: out},
			[]string{"9000 of the 10000 recipients", "the mail of all clients is deferred", "SMTPConnector out reserveQuota=true"}},
	} {
		c.load.Client, c.load.Filter = "192.0.2.1", "client = 192.0.2.1"
		said := ""
		for _, f := range BusyClients("relay", []ClientLoad{c.load}) {
			said += f.Text + f.Cure + f.Paste
		}
		if c.want == nil && said != "" {
			t.Errorf("%s: %s", name, said)
		}
		for _, want := range c.want {
			if !strings.Contains(said, want) {
				t.Errorf("%s: %q lacks %q", name, said, want)
			}
		}
	}
}

func TestAFloodAtOneMailboxOffersNoDeletionOfOtherMail(t *testing.T) {
	load := ClientLoad{Client: "192.0.2.1", Filter: "client = 192.0.2.1", Account: "mailbox devices@example.com", OfMailbox: true,
		Connectors: []string{"out"}, Recipients: 9000, RecipientsPerDay: 10_000, Reached: true, Waiting: 40}
	f := BusyClients("relay", []ClientLoad{load})[0]
	if !strings.HasPrefix(f.Paste, "postroadctl queue messages ") || f.InPod.Paste != f.Paste || f.Remedy != nil {
		t.Errorf("the finding offers %q and %+v", f.Paste, f.Remedy)
	}
	if !strings.Contains(f.Cure, "other mailboxes") || !strings.Contains(f.Text, "all clients for this mailbox is deferred") {
		t.Errorf("the finding says %q and %q", f.Text, f.Cure)
	}
}

// queuedMessage differs from a message of the flood in one field, or in its attempts.
type queuedMessage struct {
	field    filter.Field
	value    string
	attempts int64
	blocked  bool
}

func (m queuedMessage) Number(filter.Field) (int64, bool) { return m.attempts, true }

func (m queuedMessage) Text(f filter.Field) ([]string, bool) {
	values := map[filter.Field]string{filter.Client: "192.0.2.1", filter.Node: "relay", filter.Connector: "out", filter.Hold: "none", filter.State: "waiting"}
	values[m.field] = m.value
	if values[filter.Hold] != "none" || m.blocked {
		values[filter.State] = "frozen"
	}
	if values[filter.Hold] == "none" && m.blocked {
		values[filter.Hold] = "block"
	}
	return []string{values[f]}, true
}

func TestFloodCommandSelectsOnlyMailBehindTheLimit(t *testing.T) {
	found := BusyClients("relay", []ClientLoad{{Filter: "client = 192.0.2.1", Reached: true, Waiting: 9, Connectors: []string{"out", "bulk"}}})[0]
	f, err := filter.Parse(filter.Messages, found.Remedy.Filter)
	if err != nil || !strings.HasSuffix(found.Paste, shellWord(found.Remedy.Filter)) || found.InPod.Paste != found.Paste {
		t.Fatalf("%+v, %v", found, err)
	}
	for m, want := range map[queuedMessage]bool{
		{filter.State, "waiting", 0, false}: true, {filter.State, "active", 0, false}: true, {filter.State, "retry", 0, false}: true, {filter.Connector, "bulk", 0, false}: true,
		{filter.State, "waiting", 1, false}: false, {filter.State, "frozen", 0, false}: false, {filter.State, "scheduled", 0, false}: false, {filter.State, "remote", 0, false}: false,
		{filter.Hold, "hand", 0, false}: false, {filter.Hold, "rule", 0, false}: false, {filter.Hold, "quarantine", 0, false}: false,
		{filter.Connector, "partner", 0, false}: false, {filter.Connector, "", 0, false}: false, {filter.Node, "branch", 0, false}: true, {filter.Client, "192.0.2.2", 0, false}: false,
		{filter.Hold, "none", 0, true}: true, {filter.Hold, "none", 1, true}: false, {filter.Hold, "hand", 0, true}: false,
		{filter.Connector, "partner", 0, true}: false, {filter.Client, "192.0.2.2", 0, true}: false,
	} {
		if f.Match(m) != want {
			t.Errorf("%+v: selected is %v", m, !want)
		}
	}
}

func TestFloodFindingBlocksOnlyTheClient(t *testing.T) {
	ip := netip.MustParseAddr("192.0.2.1")
	device := func(addresses ...string) directory.Device {
		return directory.Device{Name: "scanner-3", Spec: &directoryv1.Device{Addresses: addresses}}
	}
	for _, c := range []struct {
		load           ClientLoad
		block, unblock string
	}{
		{ClientLoad{Address: ip}, "192.0.2.1 --reason flood", " 192.0.2.1`"},
		{ClientLoad{Address: ip, Device: device("192.0.2.1", "2001:db8::1")}, "scanner-3 --reason flood", " scanner-3`"},
		{ClientLoad{Address: ip, Device: device("192.0.2.0/24")}, "192.0.2.1 --reason flood", " 192.0.2.1`"},
		{ClientLoad{Login: "shop"}, "shop --reason flood --account", " shop`"},
		{ClientLoad{Login: "o'neil `x` $y"}, "'o'\\''neil `x` $y' --reason flood --account", "` with the same name"},
		{ClientLoad{Login: "--help"}, "--reason flood --account -- --help", "` with the same name"},
		{ClientLoad{Login: "shop\necho"}, "", ""},
		{ClientLoad{Login: "10.0.0.0/8"}, "", ""},
		{ClientLoad{Client: "local programs"}, "", ""},
	} {
		c.load.Reached, c.load.Connectors = true, []string{"out"}
		f := BusyClients("relay", []ClientLoad{c.load})[0]
		if c.block == "" {
			if strings.Contains(f.Cure+f.Paste, "device ") {
				t.Errorf("%+v: %s\n%s", c.load, f.Cure, f.Paste)
			}
			continue
		}
		if !strings.HasPrefix(f.Paste, "postroadctl device block "+c.block+"\npostroadctl message delete ") || !strings.Contains(f.Cure, "device unblock"+c.unblock) {
			t.Errorf("%+v: %s\n%s", c.load, f.Cure, f.Paste)
		}
		if !strings.Contains(f.Text, c.load.Device.Name) {
			t.Errorf("the device is not named: %s", f.Text)
		}
	}
}

// The nodes are at different stages: one has nothing queued, and one has not reached the client's share.
func TestFloodOnSeveralNodesIsOneFinding(t *testing.T) {
	load := ClientLoad{Client: "192.0.2.1", Address: netip.MustParseAddr("192.0.2.1"), Filter: "client = 192.0.2.1", Account: "connector out",
		Connectors: []string{"out"}, Messages: 1800, MessagesPerDay: 2000, Reached: true}
	all := Complete([]string{BusyClient}, BusyClients("a", []ClientLoad{load}), "a")
	load.Waiting, load.Needs = 700, 2*time.Hour
	all = append(all, Complete([]string{BusyClient}, BusyClients("b", []ClientLoad{load}), "b")...)
	load.Reached, load.Waiting = false, 900
	all = append(all, Complete([]string{BusyClient}, BusyClients("c", []ClientLoad{load}), "c")...)
	shown := Condense(Fold(all))
	if len(shown) != 1 || strings.Count(shown[0].GetPaste(), "postroadctl ") != 2 || shown[0].GetRemedy().GetKind() != ShowMessages {
		t.Fatalf("%v", shown)
	}
	if text := shown[0].GetText(); !strings.Contains(text, "b hold 700") || !strings.Contains(text, "c hold 900") {
		t.Error(text)
	}
}
