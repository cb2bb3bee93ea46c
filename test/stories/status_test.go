package stories

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testsize"
)

var (
	incidents     = flag.Int("incidents", 14, "how many random incidents to judge status and the alerts by")
	firstIncident = flag.Int("first-incident", 0, "the seed of the first of them")
)

func TestStatusAndAlertsAgreeWithTheMail(t *testing.T) {
	// These seeds have found faults that the first few miss.
	all := []int{16, 17, 21, 27, 30, 31, 45, 48, 58, 68, 97, 105, 185, 212, 281}
	if *firstIncident > 0 {
		all = nil
	}
	for n := range testsize.Cases(*incidents) {
		all = append(all, *firstIncident+n)
	}
	for _, seed := range slices.Compact(slices.Sorted(slices.Values(all))) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				h, story := drawIncident(seed).play(newWorld(t))
				if err := errors.Join(h.judgeStatus(), h.judgeAlerts()); err != nil {
					t.Fatalf("%v\n%s", err, strings.Join(story, "\n"))
				}
			})
		})
	}
}

// play returns the record of an incident, and a story that repeats it.
func (in *incident) play(w *world) (h *history, story []string) {
	h = &history{incident: in}
	note := func(line string) {
		news := w.news()
		h.record(news)
		story = append(append(story, transcribe(news)...), line)
	}
	for _, line := range in.settings() {
		note(line)
		w.do(line)
	}
	if w.relays == nil {
		w.start()
	}
	for _, next := range in.steps() {
		if pause := time.Until(w.journal.start.Add(next.at)); pause > 0 {
			note("wait " + pause.Round(time.Millisecond).String())
			w.wait(pause)
		}
		note(next.line)
		if next.line != "status" {
			w.do(next.line)
			continue
		}
		s := w.status()
		if len(h.screens) == 0 || h.screens[len(h.screens)-1].headline() != s.headline() {
			w.noteStatus(s, false)
		}
		h.screens = append(h.screens, s)
	}
	w.wait(time.Minute)
	note("")
	h.pages = w.journal.takePages()
	slices.SortStableFunc(h.fates, func(a, b fate) int { return int(a.at - b.at) })
	return h, story
}
