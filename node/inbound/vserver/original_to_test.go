package vserver

import (
	"slices"
	"testing"
)

func TestOnlyNodesNameTheOriginalRecipient(t *testing.T) {
	s := newSite(t, "", "")
	stranger := s.connect()
	stranger.begin()
	stranger.say("MAIL FROM:<a@outside.test>", "250")
	stranger.say("RCPT TO:<bob@example.test> XORIGINALTO=boss@example.test", "555")

	node := s.connect()
	node.startTLS(serial(t, nodeSerial))
	node.say("AUTH EXTERNAL =", "235")
	node.say("MAIL FROM:<a@outside.test>", "250")
	node.say("RCPT TO:<a@x.test> XORIGINALTO=sales+2Bx@example.test", "250")
	node.say("RCPT TO:<b@x.test> ORCPT=rfc822;boss@example.test", "250")
	node.say("RCPT TO:<c@x.test> XORIGINALTO=a@example.test+0D+0ABcc:", "250")
	node.say("DATA", "354")
	node.say("\r\n.", "250")
	var got []string
	for _, r := range s.tray.got[0].Envelope.Recipients {
		got = append(got, r.OriginalTo.String())
	}
	if want := []string{"sales+x@example.test", "", ""}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
