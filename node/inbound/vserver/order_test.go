package vserver

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func (l list[T]) settings() (names []string) {
	for _, e := range l {
		if e.setting != "" {
			names = append(names, e.setting)
		}
	}
	return names
}

func (o order) settings() map[string][]string {
	return map[string][]string{
		"The connection":     o.connect.settings(),
		"MAIL":               o.mail.settings(),
		"RCPT":               o.rcpt.settings(),
		"DATA":               o.data.settings(),
		"Before the content": o.content.settings(),
	}
}

func rulesOf(t *testing.T, objects string) *rules {
	dir := &book{}
	dir.set(t, objects)
	return newRules(dir.conf.VirtualServers()[0], dir.conf)
}

func TestReferenceHasTheOrder(t *testing.T) {
	page, err := os.ReadFile("../../../docs/refusing.md")
	if err != nil {
		t.Fatal(err)
	}
	written := map[string][]string{}
	_, table, _ := strings.Cut(string(page), "## Order of the checks\n")
	quoted := regexp.MustCompile("`([^`]+)`")
	for line := range strings.Lines(table) {
		stage, settings, _ := strings.Cut(strings.TrimPrefix(line, "| "), " | ")
		for _, name := range quoted.FindAllStringSubmatch(settings, -1) {
			written[stage] = append(written[stage], name[1])
		}
	}
	for command, want := range rulesOf(t, base+fmt.Sprintf(anyVirtualServer, "")).fullOrder.settings() {
		if !slices.Equal(written[command], want) {
			t.Errorf("under %q the page has\n%q\nwant\n%q", command, written[command], want)
		}
	}
}

func TestSettingThatIsNotSetHasNoEntry(t *testing.T) {
	got := rulesOf(t, base+fmt.Sprintf(anyVirtualServer, allowsOwnSenders+", filtering: {disabled: true}")).order.settings()
	want := map[string][]string{
		"MAIL": {"secondCopy", "drain", "sendAs", "milters"},
		"RCPT": {"relay", "recipientFilter.acceptUnknown", "relay", "precheck", "milters"},
	}
	for command := range got {
		if !slices.Equal(got[command], want[command]) {
			t.Errorf("%s has the entries %q, want %q", command, got[command], want[command])
		}
	}
}

// A client that stays connected must not be refused by a block list that is gone.
func TestRemovedBlockListEndsWithTheTransaction(t *testing.T) {
	s := newSite(t, ", blockLists: {lists: [{zone: bl.test}]}", "", with(checkedZone()))
	p := s.connect()
	p.begin()
	p.say("MAIL FROM:<a@good.test>", "250")
	p.say(toBob, "550 5.7.1 127.0.0.1 is listed")
	p.say("RSET", "250")
	s.book.set(t, base+fmt.Sprintf(anyVirtualServer, ""))
	s.set.Update()
	p.say("MAIL FROM:<a@good.test>", "250")
	p.say(toBob, "250")
}

// The random dialogues cover the entries. These refusals come from the protocol engine, from the
// socket, or are no replies at all.
func TestOtherRefusalsNameTheirSettings(t *testing.T) {
	const (
		hello   = "EHLO c.example"
		from    = "MAIL FROM:<a@outside.test>"
		message = "Subject: a\r\nTo: b\r\nCc: c\r\n\r\nSome text of more than a few octets\r\n."
	)
	whole := []string{hello, from, toBob, "DATA", message}
	for _, c := range []struct {
		want, organization, settings string
		lines                        []string
	}{
		{"limits.maxMessageSize", "", "limits: {maxMessageSize: 20}", []string{hello, from + " SIZE=21"}},
		{"limits.maxMessageSize", "maxMessageSize: 5000", "limits: {maxMessageSize: 20}", whole},
		{"Organization maxMessageSize", "maxMessageSize: 20", "limits: {maxMessageSize: 5000}", whole},
		{"limits.maxHeaderSize", "", "limits: {maxHeaderSize: 5}", whole},
		{"limits.maxHeaderLines", "", "limits: {maxHeaderLines: 1}", whole},
		{"limits.maxRecipients", "", "limits: {maxRecipients: 1}", []string{hello, from, toBob, toBob}},
		{"Organization maxRecipients", "maxRecipients: 1", "", []string{hello, from, toBob, toBob}},
		{"limits.maxRecipientDomains", "", "limits: {maxRecipientDomains: 1}", []string{hello, from, toBob, "RCPT TO:<a@shared.test>"}},
		{"limits.maxMessagesPerConnection", "", "limits: {maxMessagesPerConnection: 1}", slices.Concat(whole, []string{from})},
		{"tls.required", "", "tls: {required: true}", []string{"HELO c.example"}},
		{"oldDevices", "", "", []string{hello, "MAIL FROM:<root>"}},
		{"clients", "", "clients: [192.0.2.0/24]", nil},
		{"checks[0]", "", "checks: [{action: DISCARD}]", whole},
		{"", "", "", []string{hello, from, "RCPT TO:<nobody@example.test>", "RCPT TO:<"}},
	} {
		t.Run(c.want, func(t *testing.T) {
			told := make(chan mail.Event, 10)
			s := newSite(t, "", "", func(d *Deps) { d.Refused = func(e mail.Event) { told <- e } })
			s.book.set(t, strings.Replace(base, "maxMessageSize: 5000", c.organization, 1)+fmt.Sprintf(anyVirtualServer, ", "+c.settings))
			s.set.Update()
			p := s.open()
			p.reply()
			for _, line := range c.lines {
				p.say(line, "")
			}
			if len(told) == 0 {
				t.Fatal("nothing was refused")
			}
			for len(told) > 1 {
				<-told
			}
			if last := <-told; last.Setting != c.want {
				t.Errorf("%q names the setting %q", last.Detail, last.Setting)
			}
		})
	}
}

func TestRefusedConnectionNamesItsLimit(t *testing.T) {
	for _, limit := range []string{"maxConnections", "maxConnectionsPerAddress"} {
		told := make(chan mail.Event, 10)
		s := newSite(t, ", limits: {"+limit+": 1}", "", func(d *Deps) { d.Refused = func(e mail.Event) { told <- e } })
		s.connect()
		s.open().expect("421")
		if e := <-told; e.Setting != "limits."+limit {
			t.Errorf("%q names the setting %q, want limits.%s", e.Detail, e.Setting, limit)
		}
	}
}

func TestRehearsalNamesTheSetting(t *testing.T) {
	dir := &book{}
	dir.set(t, base+fmt.Sprintf(anyVirtualServer, ", limits: {maxMessageSize: 100}, connectionControl: {networks: [192.0.2.66]}"))
	h := Rehearse(dir.conf.VirtualServers()[0], Deps{Self: guid(2), Directory: dir})
	client := netip.MustParseAddr("192.0.2.1")
	for want, a := range map[string]Attempt{
		"connectionControl":     {Client: netip.MustParseAddr("192.0.2.66")},
		"limits.maxMessageSize": {Client: client, Size: 101},
		"MessageFilter blocked": {Client: client, Sender: "spam@bad.test"},
		"relay":                 {Client: client, Recipients: []string{"eve@outside.test"}},
	} {
		answer := h.Try(t.Context(), &a)
		if got := cmp.Or(answer.Refused, cmp.Or(answer.Recipients...), &Refusal{}); got.Setting != want {
			t.Errorf("%+v, want the setting %s", got, want)
		}
	}
}
