package up

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory/document"
)

func addresses(boxes []mailbox) []string {
	var all []string
	for _, b := range boxes {
		name, _, _ := strings.Cut(b.address, "@")
		all = append(all, name+" on "+b.server)
	}
	slices.Sort(all)
	return all
}

func recipient(name string, r *directoryv1.Recipient) *directoryv1.Object {
	return &directoryv1.Object{Metadata: &directoryv1.Metadata{Kind: "Recipient", Name: name}, Spec: &directoryv1.Object_Recipient{Recipient: r}}
}

func groupOf(address string, members ...string) *directoryv1.Recipient {
	return &directoryv1.Recipient{Addresses: []string{address},
		Type: &directoryv1.Recipient_Group{Group: &directoryv1.DistributionGroup{Members: members}}}
}

func TestMailboxes(t *testing.T) {
	o := placed(t, append(demo(t),
		// None of these is a mailbox that mail ends in here.
		recipient("gone", &directoryv1.Recipient{Addresses: []string{"gone@example.test"},
			Type: &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{HomeServer: "nowhere"}}}),
		recipient("silent", &directoryv1.Recipient{Type: &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{HomeServer: "oslo-1"}}}),
		recipient("away", &directoryv1.Recipient{Addresses: []string{"away@example.test"},
			Type: &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{HomeServer: "oslo-1", ForwardTo: "olav"}}}),
		recipient("typed", &directoryv1.Recipient{Addresses: []string{"SMTP:typed@example.test"},
			Type: &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{HomeServer: "oslo-1"}}}),
	), 0)
	boxes := o.mailboxes()
	for group, want := range map[string][]string{
		"paris":  {"alice on paris-1", "antoine on paris-2"},
		"berlin": {"britta on berlin-2", "bruno on berlin-1"},
		"oslo":   {"oda on oslo-1", "olav on oslo-1", "typed on oslo-1"},
	} {
		if got := addresses(boxes[group]); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", group, got, want)
		}
	}
	if len(boxes) != 3 {
		t.Errorf("mailboxes in %d groups, want 3", len(boxes))
	}
	o.named(t, "Server", "oslo-1").GetServer().Drain = directoryv1.DrainMode_DRAIN_MODE_HARD
	if boxes := o.mailboxes(); len(boxes["oslo"]) != 0 {
		t.Errorf("mail for %v waits until oslo-1 is used again", boxes["oslo"])
	}
}

func TestMembers(t *testing.T) {
	o := placed(t, append(demo(t),
		recipient("loop-a", groupOf("loop-a@example.test", "loop-b", "alice", "nobody")),
		recipient("loop-b", groupOf("loop-b@example.test", "loop-a", "olav", "alice", "pat")),
		recipient("empty", groupOf("empty@example.test")),
	), 0)
	for name, want := range map[string][]string{
		"leads":    {"alice on paris-1", "bruno on berlin-1", "olav on oslo-1"},
		"everyone": {"alice on paris-1", "antoine on paris-2", "britta on berlin-2", "bruno on berlin-1", "oda on oslo-1", "olav on oslo-1"},
		"loop-a":   {"alice on paris-1", "olav on oslo-1"},
		"empty":    nil,
	} {
		if got := addresses(o.members(o.named(t, "Recipient", name).GetRecipient().GetGroup())); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	if to, members := o.everyone(); to != "leads@example.test" && to != "everyone@example.test" || len(members) < 3 {
		t.Errorf("everyone is %s with %v", to, addresses(members))
	}
	if to, members := placed(t, demo(t)[:8], 0).everyone(); to != "" || members != nil {
		t.Errorf("an organisation without groups has %s with %v", to, members)
	}
}

// --once sends one letter for each ordered pair of groups and one to a list.
func TestLetters(t *testing.T) {
	c := &cluster{org: placed(t, demo(t), 0)}
	var got []string
	ids := map[string]bool{}
	for _, l := range c.letters() {
		got = append(got, fmt.Sprintf("%s > %s (%d)", l.from.group, l.to, len(l.expected)))
		ids[l.id] = true
	}
	want := []string{
		"berlin > olav@example.test (1)", "berlin > alice@example.test (1)",
		"oslo > bruno@example.test (1)", "oslo > alice@example.test (1)",
		"paris > bruno@example.test (1)", "paris > olav@example.test (1)",
		"berlin > leads@example.test (3)",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if len(ids) != len(got) {
		t.Errorf("%d IDs for %d letters", len(ids), len(got))
	}
}

func TestSweepDeletesOnlyTheDemosTraffic(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"demo":   "Subject: a\r\nMessage-ID: <" + trafficMark + "1@example.test>\r\n\r\n",
		"quoted": "Message-ID: <2@example.test>\n\nYou wrote:\nMessage-ID: <" + trafficMark + "1@example.test>\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sweep(dir)
	if left, _ := os.ReadDir(dir); len(left) != 1 || left[0].Name() != "quoted" {
		t.Errorf("left are %v", left)
	}
}

func TestLettersHaveASenderThatTheListenerAccepts(t *testing.T) {
	ada := mailbox{server: "one", address: "ada@example.test"}
	for settings, want := range map[string]string{
		"":                                 outsideSender,
		"relay: {networks: [10.0.0.0/8]}":  outsideSender,
		"relay: {networks: [127.0.0.0/8]}": ada.address,
		"senderPolicy: {refuseOwnDomains: false}": ada.address,
	} {
		objects, err := document.DecodeYAML(strings.NewReader("{kind: VirtualServer, name: mx, spec: {server: one, "+settings+"}}"), "test")
		if got := (&organization{objects: objects}).envelopeSender(ada); err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", settings, got, err, want)
		}
	}
}
