package stories

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testsize"
)

var scenarios = flag.Int("scenarios", 200, "how many random scenarios to compare with the model of failover")

func TestMailTriesItsExitsInOrder(t *testing.T) {
	// These seeds have found faults that the first few hundred miss.
	all := []int{715, 832, 1099, 1141, 1701, 2291, 2312, 2352, 2850, 2992, 3382, 3611}
	for seed := range testsize.Cases(*scenarios) {
		all = append(all, seed)
	}
	for _, seed := range slices.Compact(slices.Sorted(slices.Values(all))) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s, w := drawScenario(seed), newWorld(t)
				events, story := s.play(w)
				if most := s.mostConnections(time.Since(w.journal.start)); w.dials.Load() > most {
					t.Fatalf("%d connections, want %d at most\n%s", w.dials.Load(), most, strings.Join(story, "\n"))
				}
				for n, m := range s.mail {
					if err := s.predict(m).check(messageName(n+1), events); err != nil {
						t.Fatalf("%v\n%s", err, strings.Join(story, "\n"))
					}
				}
			})
		})
	}
}

// play runs a scenario until all queues are empty, or should be.
func (s *scenario) play(w *world) (events []event, story []string) {
	note := func(line string) {
		news := w.news()
		events, story = append(events, news...), append(append(story, transcribe(news)...), line)
	}
	for _, line := range s.settings() {
		note(line)
		w.do(line)
	}
	w.start()
	for _, next := range s.steps() {
		w.wait(time.Until(w.journal.start.Add(next.at)))
		note(next.line + " # at " + seconds(next.at))
		w.do(next.line)
	}
	for end := time.Now().Add(retryInterval); time.Now().Before(end) && w.hasQueuedMail(); {
		w.wait(10 * time.Second)
	}
	note("")
	return events, story
}

func (w *world) hasQueuedMail() bool {
	return slices.ContainsFunc(w.relays, func(r *relay) bool {
		queues, err := r.Spool.Queues()
		must(w.t, err)
		return len(queues) > 0
	})
}

func (p prediction) check(name string, events []event) error {
	arrived, copies := false, 1
	for _, e := range events {
		if subject, _, _ := strings.Cut(e.subject, "("); subject != name {
			continue
		}
		host := strings.Replace(strings.Fields(e.text)[0], "Graph", exitName(0), 1)
		switch {
		case e.kind == bounce:
			return fmt.Errorf("%s bounces", name)
		case e.kind == duplicate:
			copies++
		case e.kind != delivery:
		case !slices.ContainsFunc(p.exits, func(x int) bool { return exitName(x) == host }):
			return fmt.Errorf("%s takes %s, want one of %v", name, host, p.exits)
		case e.at > p.latest:
			return fmt.Errorf("%s arrives at %s, want %s at the latest", name, seconds(e.at), seconds(p.latest))
		default:
			arrived = true
		}
	}
	if !arrived {
		return fmt.Errorf("%s does not arrive", name)
	}
	if copies > p.copies {
		return fmt.Errorf("%s arrives %d times, want %d at most", name, copies, p.copies)
	}
	return nil
}

// Exits at two nodes take turns on trial, and each trip of the backlog between them adds a hop.
func TestABacklogOutlastsTheFailureOfAllExits(t *testing.T) {
	const primary, backup = "connector primary smartHosts: [gw.example]", "connector backup smartHosts: [backup.example]"
	// The cost lies in the simulated hours, so the small size has fewer kinds of failure, and the same backlog.
	for _, f := range failures {
		if f.effect != passesOn || testing.Short() && !f.inShortRun {
			continue
		}
		does := strings.Replace(f.does, "%", "", 1)
		outage := []string{"host gw " + does, "host backup " + does, "mail 100 every 30s"}
		quiet := []string{outage[0], outage[1], "mail 30 every 15m", "host gw recovers", "host backup recovers"}
		recovery := "host backup recovers"
		if strings.Contains(does, "RCPT") && !f.hangs { // One domain suspends nothing, and after three trips only link state moves mail.
			recovery = "host gw recovers"
		}
		stories := map[string][]string{
			"two bridgeheads": slices.Concat([]string{"node second", primary}, outage, []string{"host gw recovers"}),
			"two sites":       slices.Concat([]string{primary, backup, "site backup"}, outage, []string{recovery}),
		}
		if f.hangs && !f.ofConnection { // A trial without mail ends by itself, and one hung message is enough for the next suspension.
			stories["two quiet sites"] = slices.Concat([]string{primary, backup, "site backup"}, quiet)
		}
		for name, story := range stories {
			t.Run(name+"/"+does, func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					got := strings.Join(play(t, append(story, "mail 30 every 1m")), "\n")
					if regexp.MustCompile(`BOUNCE|DUPLICATE|still queued|5\.4\.6`).MatchString(got) {
						t.Error(got)
					}
				})
			})
		}
	}
}

func TestABrokenConnectionDoublesOneMessageOfABacklog(t *testing.T) {
	for _, before := range []int{30, 450} {
		simulate(t, func(t *testing.T) {
			w := newWorld(t)
			for _, line := range []string{
				"connector out smartHosts: [gw.example], limits: {maxConnections: 1}", "host gw at greeting waits 5s", "host gw at dot for odd accepts and disconnects",
				fmt.Sprintf("mail %d every 1ms to ann@a.example", before), "mail to odd@a.example", "mail 30 every 1ms to ann@a.example", "wait 2m",
			} {
				w.do(line)
			}
			doubled := len(slices.DeleteFunc(w.news(), func(e event) bool { return e.kind != duplicate }))
			if left := w.journal.pending(); doubled != 1 || len(left) > 0 {
				t.Errorf("after %d messages, %d arrive twice and %v not at all", before, doubled, left)
			}
		})
	}
}
