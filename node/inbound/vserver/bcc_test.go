package vserver

import (
	"strings"
	"testing"
)

func TestBccIsRemovedForOwnSendersOnly(t *testing.T) {
	for _, c := range []struct {
		name, settings  string
		signIn, removed bool
	}{
		{"account", ", authentication: {basicInClear: true}", true, true},
		{"relay network", ", relay: {networks: [127.0.0.0/8]}", false, true},
		{"stranger", allowsOwnSenders, false, false},
		{"scanner", ", relay: {networks: [127.0.0.0/8], scanner: inbound}", false, false},
	} {
		s, f, _ := milterSite(t, c.settings, nil)
		p := s.connect()
		p.begin()
		if c.signIn {
			p.say("AUTH PLAIN "+plain("alice", "s3cret"), "235")
		}
		p.mailToBob("alice@example.test", "Bcc: secret@x.test\r\nResent-Bcc: secret@x.test\r\n\r\ntext", "250")
		// A filter that signs must not see a field that is removed afterwards.
		if seen := strings.Contains(f.Heard(), "secret@"); seen == c.removed {
			t.Errorf("%s: the filter saw the field: %t", c.name, seen)
		}
	}
}
