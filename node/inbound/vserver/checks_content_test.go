package vserver

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// withAttachments is a message with 50 KiB of text in each of n parts, and then one more line.
func withAttachments(n int, last string) string {
	part := "--b\r\n\r\n" + strings.Repeat("Dear colleagues, the report of the quarter is attached to this short message\r\n", 650)
	return "Content-Type: multipart/mixed; boundary=b\r\n\r\n" + strings.Repeat(part, n) + "--b\r\n\r\n" + last + "\r\n--b--\r\n."
}

func sendToChecks(t *testing.T, checks string, each time.Duration, message, want string) {
	t.Helper()
	s := newSite(t, "", "", func(d *Deps) {
		d.Data = t.TempDir()
		d.searches = newSearchLane()
		d.searches.timePerSearch = each
	})
	s.book.set(t, strings.Replace(base, "maxMessageSize: 5000", "maxMessageSize: 10000000", 1)+fmt.Sprintf(anyVirtualServer, ", checks: ["+checks+"]"))
	s.set.Update()
	p := s.connect()
	p.say("EHLO good.test", "250")
	p.say("MAIL FROM:<a@good.test>", "250")
	p.say("RCPT TO:<bob@example.test>", "250")
	p.say("DATA", "354")
	p.say(message, want)
}

func TestManyChecksOfBodyLines(t *testing.T) {
	var checks []string
	for i := range 100 {
		checks = append(checks, fmt.Sprintf(`{stage: end, match: 'body-line =~ "cheap +(pills|watches) %d$"', action: REJECT number %d}`, i, i))
	}
	for last, want := range map[string]string{"cheap pills": "250", "CHEAP  watches 99": "554 5.7.1"} {
		sendToChecks(t, strings.Join(checks, ","), time.Hour, withAttachments(20, last), want)
	}
}

// Bound on checks of body-line and mime-header: five seconds for a message. After 20 ms the searches of a node take turns,
// for a minute at most. Beyond the bound, the answer is 451 4.3.2.
func TestCheckThatRunsOutOfTimePassesNoMail(t *testing.T) {
	const pills = `{stage: end, match: 'body-line =~ pills', action: REJECT`
	for checks, want := range map[string]string{
		pills + "}": "451 4.3.2",
		`{stage: end, match: 'not body-line =~ pills', action: OK}`:               "451 4.3.2",
		`{stage: end, match: 'body-line =~ pills', action: HOLD}`:                 "451 4.3.2",
		`{stage: end, match: 'body-line =~ dear', action: REJECT},` + pills + "}": "554 5.7.1",
		"{stage: end, action: OK}, " + pills + "}":                                "250",
		pills + ", dryRun: true}":                                                 "250",
	} {
		t.Run(checks, func(t *testing.T) { sendToChecks(t, checks, 0, withAttachments(4, "pills"), want) })
	}
}

func TestLongSearchesTakeTurns(t *testing.T) {
	for searches, want := range map[int]time.Duration{1: maxSearch, 3: 3 * maxSearch, 50: maxSearchWait} {
		synctest.Test(t, func(t *testing.T) {
			lane := newSearchLane()
			began := time.Now()
			ended := make(chan struct{})
			for range searches {
				go func() {
					clock := lane.begin(t.Context())
					for !clock.mustStop() {
						time.Sleep(time.Millisecond) // stands for the search
					}
					clock.end()
					ended <- struct{}{}
				}()
			}
			for range searches {
				<-ended
			}
			if took := time.Since(began); (took-want).Abs() > 3*searchTurn || len(lane.turn) != 0 {
				t.Errorf("%d endless searches took %s of simulated time, want %s", searches, took, want)
			}
		})
	}
}
