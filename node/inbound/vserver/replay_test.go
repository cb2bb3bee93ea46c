package vserver

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/inbound/smtpd"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

type sessionLog struct {
	deviceLog
	sessions []*trackingv1.ClientSession
}

func (l *sessionLog) Session(_ netip.Addr, s *trackingv1.ClientSession) {
	l.sessions = append(l.sessions, s)
}

// recorded types a dialogue at a real listener, and returns the sessions that it has recorded.
func recorded(t *testing.T, settings, typed string) (*site, []*trackingv1.ClientSession) {
	t.Helper()
	var log sessionLog
	s := newSite(t, settings, "---\nkind: Account\nname: ann\nspec: {password: correct horse battery, sendAs: [a@b.test]}\n", func(d *Deps) { d.Devices = &log })
	conn, err := net.Dial("tcp", s.set.Addresses()[0].Addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	newReader(conn).ReadLine()
	io.WriteString(conn, typed)
	conn.(*net.TCPConn).CloseWrite()
	io.Copy(io.Discard, conn)
	if err := s.set.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, log.sessions
}

const (
	trustsLoopback = ", relay: {networks: [127.0.0.1]}"
	shortContent   = "DATA\r\nSubject: s\r\n\r\n.\r\n"
)

// Each client is recorded under lenient settings. Under all settings, its replay must then end as its real dialogue does.
func TestAReplayEndsAsTheRealSessionDoes(t *testing.T) {
	const lenient = "oldDevices: {bareLineFeeds: true, senderDomain: example.test, recipientDomain: example.test}"
	const hello, from, to = "EHLO c\r\n", "MAIL FROM:<a@b.test>\r\n", "RCPT TO:<x@y.test>\r\n"
	settings := []string{
		"authentication: {basicInClear: true}, " + lenient, lenient, "oldDevices: {}", "oldDevices: {requireHello: true}", "completeAddresses: true",
		"protocol: {lineEnds: repair}", "protocol: {strictPaths: true}", "protocol: {strictHello: true}", "protocol: {lmtp: true}",
		"limits: {maxMessageSize: 13}", "limits: {maxMessageSize: 14}", "checks: [{stage: end, action: REJECT}]", "tls: {required: true}",
		"authentication: {basicInClear: true}, protocol: {without: [AUTH]}",
	}
	for name, typed := range map[string]string{
		"plain":              hello + from + to + shortContent,
		"no hello":           from + to + shortContent,
		"a name with blanks": "EHLO Scanner 2\r\n" + from + to + shortContent,
		"bare LF":            "EHLO c\n" + from + to + shortContent,
		"bare LF in content": hello + from + to + "DATA\r\nSubject: s\n\r\n.\r\n",
		"bare LF in a chunk": hello + from + to + "BDAT 12 LAST\r\nSubject: s\n\n",
		"bare sender":        hello + "MAIL FROM:<scan>\r\n" + to + shortContent,
		"bare recipient":     hello + from + "RCPT TO:<bob>\r\n" + shortContent,
		"display name":       hello + "MAIL FROM:<Scanner <a@b.test>>\r\n" + to + shortContent,
		"no brackets":        hello + from + "RCPT TO:x@y.test\r\n" + shortContent,
		"signed in":          hello + "AUTH PLAIN " + plain("ann", "correct horse battery") + "\r\n" + from + to + shortContent,
	} {
		t.Run(name, func(t *testing.T) {
			_, sessions := recorded(t, trustsLoopback+", "+settings[0], typed)
			if len(sessions) != 1 {
				t.Fatalf("recorded %v", sessions)
			}
			r := sessions[0]
			for _, setting := range settings {
				s, real := recorded(t, trustsLoopback+", "+setting, typed)
				answer := Rehearse(s.book.Config().VirtualServers()[0], Deps{Self: guid(2), Directory: s.book}).Try(t.Context(), &Attempt{
					Client: netip.MustParseAddr("127.0.0.1"), Hello: r.Hello, Account: r.Account, Mechanism: r.Mechanism, Sender: r.Sender,
					Size: r.Recipients[0].Size, Recipients: []string{r.Recipients[0].Address},
					Recorded: &Recorded{Habits: smtpd.ParseHabits(r.Habits), Source: r.Source},
				})
				accepted := len(real) == 1 && real[0].Account == r.Account
				if replayed := answer.Refused == nil && answer.Recipients[0] == nil; replayed != accepted {
					t.Errorf("%s: accepted: %t, but the replay of %v ends with %+v %+v", setting, accepted, r, answer.Refused, answer.Recipients)
				}
			}
		})
	}
}

// The review can say who would be refused without lineEnds: repair only if the record tells whose mail was repaired.
func TestRepairedLineEndsAreRecorded(t *testing.T) {
	const envelope = "EHLO c\r\nMAIL FROM:<a@b.test>\r\nRCPT TO:<x@y.test>\r\n"
	_, sessions := recorded(t, trustsLoopback+", protocol: {lineEnds: repair}", envelope+"DATA\r\nSubject: s\n\r\n.\r\n"+envelope+shortContent)
	if len(sessions) != 2 {
		t.Fatalf("recorded %v", sessions)
	}
	for i, want := range []bool{true, false} {
		if got := smtpd.ParseHabits(sessions[i].Habits).Has(smtpd.BareLFInContent); got != want {
			t.Errorf("message %d has the habits %q", i+1, sessions[i].Habits)
		}
	}
}

func TestWhichSessionsAreRecorded(t *testing.T) {
	const begin = "EHLO c\r\nMAIL FROM:<a@b.test>\r\n"
	for _, settings := range []string{"", ", relay: {allExcept: true, force: true}"} {
		if _, got := recorded(t, settings, begin+"RCPT TO:<bob@example.test>\r\n"+shortContent); got != nil {
			t.Errorf("with %q, any host of the Internet is recorded: %v", settings, got)
		}
	}
	var many strings.Builder
	for i := range 20 {
		fmt.Fprintf(&many, "RCPT TO:<u%d@d%d.test>\r\n", i, i/10)
	}
	_, got := recorded(t, trustsLoopback, begin+many.String()+"RCPT TO:<nobody@example.test>\r\nRCPT TO:<bob@example.test>\r\n"+shortContent)
	if len(got) != 1 {
		t.Fatalf("recorded %v", got)
	}
	var addresses []string
	for _, to := range got[0].Recipients {
		addresses = append(addresses, fmt.Sprint(to.Address, " ", to.OtherRecipients, to.OtherDomains))
	}
	want := []string{"u0@d0.test 20 2", "u1@d0.test 20 2", "u10@d1.test 20 2", "bob@example.test 20 2"}
	if !slices.Equal(addresses, want) || got[0].Local != "127.0.0.1:0" {
		t.Errorf("recorded %v", got[0])
	}
}
