//go:build integration

package accounts

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

var (
	rounds = flag.Int("rounds", 3, "rounds of TestRandomRefusalsLoseNoMail; the node is killed in every fifth")
	seed   = flag.Uint64("seed", 1, "seed of TestRandomRefusalsLoseNoMail; 0 draws a new one")
)

// randomReply makes a permanent reply: a known one, one that blames the message, or any other.
func randomReply(r *rand.Rand) string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	switch r.IntN(6) {
	case 0:
		return pick(standin.MicrosoftThrottled, standin.MicrosoftSendAsDenied, standin.MicrosoftDailyLimit, standin.GoogleRelayDenied, standin.SESUnverified)
	case 1:
		return pick("550 5.1.1 No such user", "552 5.3.4 Too large", "552 5.2.2 Over quota")
	case 2:
		return fmt.Sprintf("%d No", 500+r.IntN(60))
	}
	return fmt.Sprintf("%s 5.%d.%d No", pick("501", "550", "553", "554"), r.IntN(8), r.IntN(1000))
}

// spells makes a script that alternates between accepting and refusing. A spell has one stage and
// one reply, lasts for some commands, and may spare some recipients.
func spells(r *rand.Rand) standin.Script {
	var stage standin.Stage
	var reply, only string
	left, id := 0, 0
	return func(at standin.Stage, _ string, to []string) string {
		if left--; left < 0 {
			left = r.IntN(60)
			reply = ""
			only = []string{"", "", "d1.test"}[r.IntN(3)]
			if r.IntN(3) > 0 {
				stages := []standin.Stage{standin.AtHello, standin.AtAuth, standin.AtMail, standin.AtRcpt, standin.AtRcpt, standin.AtData, standin.AtData}
				stage = stages[r.IntN(len(stages))]
				reply = randomReply(r)
			}
		}
		if reply == "" || at != stage || len(to) > 0 && !strings.HasSuffix(to[0], only) {
			return ""
		}
		id++
		return fmt.Sprintf("%s for %v [id %d]", reply, to, id)
	}
}

// settled says whether no mail waits for an attempt. Otherwise it has that mail tried now.
func (r *relay) settled() error {
	var list struct {
		Queues []struct {
			ID       string
			Messages json.Number
		}
	}
	if err := json.Unmarshal([]byte(r.Ctl("queue", "list", "-o", "json").Stdout), &list); err != nil {
		return err
	}
	for _, q := range list.Queues {
		if q.ID != "failed" && q.Messages != "" && q.Messages != "0" {
			r.Ctl("queue", "retry", "--connector", "internet")
			return fmt.Errorf("mail waits:\n%s", r.Ctl("queue", "list").Stdout)
		}
	}
	return nil
}

// After any spells of permanent refusals, each accepted scan has arrived, or doctor names it and
// `message resend` delivers it.
func TestRandomRefusalsLoseNoMail(t *testing.T) {
	if *seed == 0 {
		*seed = rand.Uint64()
	}
	t.Logf("seed %d", *seed)
	r := newRelay(t)
	for round := range *rounds {
		random := rand.New(rand.NewPCG(*seed, uint64(round)))
		killed := round%5 == 4
		first := len(r.sent)
		log := harness.File(r.Node("oslo-1").Log)
		logged := len(log())
		r.provider.Follow(spells(rand.New(rand.NewPCG(random.Uint64(), 0))))
		for i := range 40 {
			r.scan(1 + random.IntN(3))
			if random.IntN(10) == 0 {
				r.Ctl("queue", "retry", "--connector", "internet")
			}
			if killed && i == 20 {
				r.Kill("oslo-1")
			}
		}
		r.provider.Follow(nil)
		harness.Eventually(t, patience, r.settled)

		missing := r.missing()
		t.Logf("round %d: %d of %d recipients failed", round, len(missing), len(r.sent)-first)
		failed := r.Ctl("queue", "messages", "failed", "-o", "json").Stdout
		for _, to := range missing {
			if !strings.Contains(failed, `"`+to+`"`) {
				t.Fatalf("the scan for %s has neither arrived nor is it kept:\n%s", to, failed)
			}
		}
		var kept struct{ Messages []json.RawMessage }
		harness.Must(t, json.Unmarshal([]byte(failed), &kept))
		if n := len(kept.Messages); n > 0 {
			r.doctorCountsFailed(t, n)
			r.Ctl("message", "resend", "--all", "--yes").OK(t)
			harness.Eventually(t, patience, r.settled)
		}
		r.waitMissing(0)
		// after a kill, an outdated alarm may stand for a minute
		harness.Shows(t, 2*patience, r.Prints("doctor", "--check", "provider-hold", "--check", "mail-failed"), "0 failed, 0 warnings")
		most := 1
		if strings.Contains(log()[logged:], "does not keep to the protocol") { // docs/limits.md has this case
			most = 2
		}
		// A node that is killed may not have noted the provider's last 250.
		if copies := r.copies(); !killed && slices.ContainsFunc(r.sent[first:], func(to string) bool { return copies[to] > most }) {
			t.Fatalf("a scan has more copies than %d: %v", most, copies)
		}
	}
}

// doctorCountsFailed waits until doctor names n failed messages. A few of them are no warning if the
// random replies have blamed only their recipients.
func (r *relay) doctorCountsFailed(t *testing.T, n int) {
	t.Helper()
	const mostMistyped = 20
	verdict := "and can be sent again.*postroadctl message resend"
	if n <= mostMistyped {
		verdict += "|only because of a wrong address or a full or closed mailbox"
	}
	doctor := r.Prints("doctor", "--all", "--check", "mail-failed")
	harness.ShowsMatch(t, patience, func() string { return harness.OneLine(doctor()) },
		fmt.Sprintf(`\b%s (%s)`, syntax.CountOf(n, "message has failed", "messages have failed"), verdict))
}
