package doctor

import (
	"strings"
	"testing"
)

func TestAHoldSaysHowManyMessagesBounced(t *testing.T) {
	for want, bounced := range map[string]*int{
		"2 messages bounced on a before Postroad began to defer the mail. Message tracking":                 new(2),
		"No message bounced when this error began, and Postroad treats it as temporary.":                    new(0),
		"It is unknown how many messages bounced before Postroad began to defer the mail. Message tracking": nil,
	} {
		for _, h := range []Hold{{All: true}, {Messages: 3}, {HandedTo: "b"}, {Messages: 1, Sender: &RefusedSender{Rule: "r"}}} {
			h.Reply = "550 no"
			h.Bounced = bounced
			if got := Holds("a", []Hold{h})[0].Text; !strings.Contains(got, want) {
				t.Errorf("%q lacks %q", got, want)
			}
		}
	}
}
