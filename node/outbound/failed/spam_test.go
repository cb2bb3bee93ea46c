package failed

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestSuspectedSpamIsCountedApart(t *testing.T) {
	const spam = 3 * newestRead
	r := newRig(t)
	r.keep(1, "scan", "mistyped")
	for n := range byte(spam) {
		a := mail.Address{Local: "ada", Domain: "far.test"}
		m := &Message{Envelope: &mail.Envelope{ID: mail.ID{2 + n}, Size: 4, Recipients: []mail.Recipient{{Address: a}}},
			Targets: []mail.Target{{Address: a}}, Outcomes: []mail.Outcome{mail.Fail(mail.StatusNoPermission, "no")}, Spam: true, BounceSuppressed: true}
		if _, err := r.Keep(m, text("spam")); err != nil {
			t.Fatal(err)
		}
	}
	for _, when := range []string{"at first", "after a restart"} {
		sum, got, err := r.SummaryBesidesSpam()
		if err != nil || got != spam || sum.Messages != 1 || sum.Latest != (mail.ID{1}) {
			t.Errorf("%s: %d of spam, and %+v: %v", when, got, sum, err)
		}
		if !r.OnlyBadRecipients() || r.HasSuppressedBounce() {
			t.Errorf("%s: the spam counts as a fault", when)
		}
		r.open(r.folder)
	}
}
