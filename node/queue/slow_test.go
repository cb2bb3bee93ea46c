package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/store/spool"
)

// sameBody gives every message the body of one message in a real spool.
type sameBody struct {
	Store
	from Store
	id   spool.ID
}

func (s sameBody) OpenBody(spool.ID) (*spool.BodyReader, error) { return s.from.OpenBody(s.id) }

// Bound on mail rules on accepted mail: the header has 2 MiB at most. The search always runs to its end, but only one long
// search at a time. Beyond the bound, the message waits behind other slow ones.
//
// Messages that the rules search slowly are planned one at a time, beside the others.
func TestSlowMessagesHoldUpNoOthers(t *testing.T) {
	padded, env := paddedHeader(t, "x")
	var many []string
	for i := range quickMatches/100 + 1 {
		many = append(many, fmt.Sprintf("slow%d@x", i))
	}
	for name, c := range map[string]struct {
		match      string
		rules      int
		recipients []string
	}{
		"long field":      {`header.Subject =~ "^Urgent.x"`, 1, many[:1]},
		"many recipients": {`recipient ~ slow*`, 100, many},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig()
				proceed := make(chan struct{})
				matches := Matcher(messageFilter(t, c.match), "", nil)
				rule := ruleOf("costly", withReport)
				rule.Action.Match = func(it Item) bool {
					if strings.HasPrefix(it.Recipient(), "slow") && matches(it) {
						<-proceed // stands for a long search
					}
					return false
				}
				defer g.start(func(config *Config) {
					config.Store = sameBody{g.store, padded, spool.ID(env.ID)}
					config.Rules = slices.Repeat([]Rule{rule}, c.rules)
				}).stop()
				synctest.Wait()
				for n := range 5 {
					g.send(n+1, c.recipients...)
				}
				g.send(6, "ordinary@y")
				pass(time.Second)
				got, waiting := g.agent.got(), g.intake.counts()
				close(proceed)
				equal(t, "delivered behind five slow messages", got, []string{"y ordinary@y"})
				if waiting.fresh != 4 || waiting.working != 1 {
					t.Errorf("%d slow messages wait and %d are being planned, want 4 and 1", waiting.fresh, waiting.working)
				}
				pass(time.Minute)
				if n := strings.Count(strings.Join(g.agent.got(), " "), "slow0@x"); n != 5 {
					t.Errorf("%d of 5 slow messages were delivered", n)
				}
			})
		})
	}
}
