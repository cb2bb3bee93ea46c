package dsn

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestEachDelayedRecipientHasItsOwnExpiry(t *testing.T) {
	early, late := accepted.Add(48*time.Hour), accepted.Add(168*time.Hour)
	content, _, _ := Report(input(Delay, to(bob, mail.Outcome{Until: late}), to(carol, mail.Outcome{Until: early})))
	text := strings.Join(strings.Fields(string(content)), " ")
	for _, want := range []string{"Will-Retry-Until: " + date(early), "Will-Retry-Until: " + date(late), "at least until " + date(early)} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in\n%s", want, content)
		}
	}
}
