package maillog

import (
	"testing"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func TestFaultsOfTheDialogueAreNoMessages(t *testing.T) {
	for _, c := range []struct {
		command, status, detail string
		want                    int
	}{
		{"CONNECT", "", "the TLS handshake failed: EOF", 0},
		{"MAIL", "5.5.1", "503 5.5.1 Send EHLO or HELO first", 0},
		{"CONNECT", "5.7.1", "554 5.7.1 Connections from your address are not allowed", 1},
	} {
		got := 0
		p := postroadParser{reader: newReader(func(*Message) { got++ })}
		p.recordRefusal(&trackingv1.Event{Source: "SMTP", Peer: "mfp [10.0.0.1]", Command: c.command, Status: c.status, Detail: c.detail})
		if got != c.want {
			t.Errorf("%s: %d messages, want %d", c.detail, got, c.want)
		}
	}
}
