package vserver

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

type turnedAwayLog struct {
	deviceLog
	replies  string
	messages []uint32
}

func (l *turnedAwayLog) TurnedAway(_ netip.Addr, c *trackingv1.RefusedClient) {
	l.replies += fmt.Sprintf("%.3s %s", c.GetReply(), c.GetSetting())
	if c.GetRecipient() != "" {
		l.replies += " for " + c.GetRecipient()
	}
	if c.GetForContent() {
		l.replies += " for content"
	}
	if c.GetMayRelay() {
		l.replies += ", trusted"
	}
	l.messages = append(l.messages, c.GetMessages()...)
}

// turnedAwayBy returns the records of one connection.
func turnedAwayBy(t *testing.T, settings, typed string) *turnedAwayLog {
	log := new(turnedAwayLog)
	s := newSite(t, settings, "", func(d *Deps) { d.Devices = log })
	conn, err := net.Dial("tcp", s.set.Addresses()[0].Addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	newReader(conn).ReadLine()
	io.WriteString(conn, typed)
	conn.(*net.TCPConn).CloseWrite()
	io.Copy(io.Discard, conn)
	if err := s.set.Shutdown(context.Background()); err != nil {
		t.Fatal(err)
	}
	return log
}

func TestWhichRefusalsTurnAClientAway(t *testing.T) {
	const relays, foreign = ", relay: {networks: [127.0.0.1]}", "RCPT TO:<x@y.test>\r\n"
	const begin, content = "EHLO c\r\nMAIL FROM:<a@b.test>\r\n", "DATA\r\nSubject: s\r\nTo: x@y.test\r\n\r\n.\r\n"
	auth := "EHLO c\r\nAUTH PLAIN " + plain("a", "b") + "\r\n"
	for name, c := range map[string]struct{ settings, typed, want string }{
		"may not relay":           {"", begin + foreign, "550 relay"},
		"not in clients":          {", clients: [10.0.0.1]", "", "554 clients"},
		"blocked network":         {", connectionControl: {networks: [127.0.0.0/8]}", "", "554 connectionControl"},
		"authentication required": {", authentication: {required: true}", begin, "530 authentication.required"},
		"TLS required":            {relays + ", tls: {required: true}", begin, "530 tls.required, trusted"},
		"AUTH needs TLS":          {"", auth, "538 "},
		"unknown recipient":       {relays, begin + "RCPT TO:<nobody@example.test>\r\n", "550 recipientFilter.acceptUnknown for nobody@example.test, trusted"},
		"too large":               {relays + ", limits: {maxMessageSize: 5}", begin + foreign + content, "552 limits.maxMessageSize, trusted"},
		"long header":             {relays + ", limits: {maxHeaderLines: 1}", begin + foreign + content, "552 limits.maxHeaderLines for content, trusted"},
		"deferred by a check":     {relays + ", checks: [{action: DEFER}]", begin + foreign, "450 checks[0], trusted"},
		"bad syntax":              {relays, "EHLO c\r\nMAIL FROM:<scanner>\r\n", "501 oldDevices, trusted"},

		"wrong password":      {", authentication: {basicInClear: true}", auth, ""},
		"paused":              {relays + ", state: paused", "", ""},
		"rate limit":          {relays + ", rateLimits: [{per: client, messages: 1, period: 1h}]", begin + foreign + content + begin, ""},
		"too many recipients": {relays + ", limits: {maxRecipients: 1}", begin + foreign + "RCPT TO:<z@y.test>\r\n", ""},
		"junk after mail":     {relays, begin + foreign + content + "JUNK\r\n", ""},
		"accepted":            {relays, begin + foreign + content, ""},
	} {
		t.Run(name, func(t *testing.T) {
			if got := turnedAwayBy(t, c.settings, c.typed).replies; got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestARetryIsTheSameMessage(t *testing.T) {
	const mail = "MAIL FROM:<a@b.test> SIZE=%d\r\n"
	typed := fmt.Sprintf("EHLO c\r\n"+mail+mail+mail, 2000, 2000, 3000)
	day := time.Now().UTC().YearDay()
	got := turnedAwayBy(t, ", limits: {maxMessageSize: 1000}", typed).messages
	isSameDay := day == time.Now().UTC().YearDay()
	if len(got) != 3 || isSameDay && got[0] != got[1] || got[1] == got[2] {
		t.Errorf("got the hashes %v, want two equal ones and another", got)
	}
}
