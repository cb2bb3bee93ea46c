package stories

import (
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

var screenEpisodes = flag.Int("screens", 10, "how many random episodes to judge the screens and the alerts by")

func TestScreensAgreeWithTheMail(t *testing.T) {
	var seeds []int
	if *firstEpisode == 0 { // These have found faults that the first few miss.
		seeds = []int{11, 54, 69, 81}
	}
	for n := range testsize.Cases(*screenEpisodes) {
		seeds = append(seeds, *firstEpisode+n)
	}
	for _, seed := range slices.Compact(slices.Sorted(slices.Values(seeds))) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w, e := newWorld(t), drawEpisode(seed)
				a := &viewer{browser: w.openConsole()}
				e.afterWait = a.look
				b := e.play(w, "diagnosis")
				if a.compared == 0 {
					t.Error("the screens never stood still long enough for a comparison")
				}
				drawWorkday(seed).play(a)
				if t.Failed() {
					fmt.Printf("# Seed %d, without the workday and the administrator's looks.\n%s\n", seed, strings.Join(b.story, "\n"))
				}
			})
		})
	}
}

// viewer looks at all screens during an episode.
type viewer struct {
	*browser
	compared int
	// last is the previous screen, and scenes the number of moves before it.
	last   screen
	scenes int
}

func (a *viewer) look(b *logbook) {
	s := a.compareScreens()
	for _, err := range []error{judgeNamedExits(b, s), a.judgeSilence(b, s)} {
		if err != nil {
			a.t.Errorf("status at %s %v:\n%s", seconds(s.at), err, s.text)
		}
	}
	a.last, a.scenes = s, len(b.scenes)
}

var figureInStatus = regexp.MustCompile(`(?m)^Connectors .*`)

// compareScreens returns status. The console tests smart hosts and mail moves on, so it counts only between two equal answers of status.
func (a *viewer) compareScreens() screen {
	before := a.status()
	a.checkAgain()
	overview, chart := a.page("/"), a.page("/map")
	s := a.status()
	fail := func(format string, args ...any) {
		a.t.Errorf("at %s, %s, while status has %v:\n%s", seconds(s.at), fmt.Sprintf(format, args...), s.connectors, s.text)
	}
	for _, f := range s.findings {
		name, ok := strings.CutPrefix(f.GetObject(), "SMTPConnector/")
		if ok && f.GetResult() == doctor.Fail && s.connectors[name] == "up" {
			fail("%s has failed for %s", f.GetCode(), name)
		}
	}
	if !maps.Equal(before.connectors, s.connectors) {
		return s
	}
	a.compared++
	if onMap := wordsIn(chart, connectorOnMap); !maps.Equal(onMap, s.connectors) {
		fail("the console's map has %v", onMap)
	}
	if got, want := textOf(figureOnPage.FindString(overview)), textOf(figureInStatus.FindString(s.text)); got != want {
		fail("the overview has %q", got)
	}
	for name, word := range wordsIn(overview, providerOnPage) {
		tellsOfUse := word == "unknown" || word == "not tested yet" || strings.HasPrefix(word, "accept")
		if word != s.connectors[name] && !(tellsOfUse && s.connectors[name] == "up") {
			fail("the overview has %s as %q", name, word)
		}
	}
	return s
}

// offersExit matches the sentences that name a way out. The second group has its connectors, and the third a reservation.
var offersExit = regexp.MustCompile(`(is using|mail uses|is routed to|Still available for outbound mail:) the (?:backup )?connectors? ` +
	`(\w+(?: (?:and|or) \w+)*)(, which has a problem)?`)

// judgeNamedExits checks that a smart host which has turned away all mail is not offered until it has accepted some. One message
// may be greylisted, so three are needed, unless the host is offered in the place of another.
func judgeNamedExits(b *logbook, s screen) error {
	for _, claim := range offersExit.FindAllStringSubmatch(s.headline(), -1) {
		enough := either(strings.Contains(claim[0], "backup connector") || strings.HasPrefix(claim[0], "Still"), 2, 3)
		for _, name := range strings.Fields(claim[2]) {
			if n := b.turnedAwayBy(name); claim[3] == "" && n >= enough {
				return fmt.Errorf("offers %s, which has turned away %d messages since it last accepted one", name, n)
			}
		}
	}
	return nil
}

// turnedAwayBy counts the messages that have met a fault of a whole host since its last delivery. A node forgets attempts after an
// hour, at a restart and at a change.
func (b *logbook) turnedAwayBy(host string) int {
	since := time.Now().Add(-time.Hour)
	for _, s := range b.scenes {
		if (s.changes || strings.Contains(s.line, "restart") || s.farStopped) && s.at.After(since) {
			since = s.at
		}
	}
	messages := map[string]bool{}
	for _, seen := range b.sightings {
		does := b.during(seen.at, seen.at)[0].troubles[host].does
		switch {
		case seen.host != host:
		case seen.accepted:
			clear(messages)
		case does != "" && !strings.Contains(does, "odd") && seen.at.After(since.Add(takesEffect)) && time.Since(seen.at) > takesEffect:
			name, _, _ := strings.Cut(strings.Replace(seen.to[0], oddEnding, "@", 1), "@")
			messages[name] = true
		}
	}
	return len(messages)
}

// judgeSilence checks that an alert is open if a connector has had the same failure before and after a long calm.
func (a *viewer) judgeSilence(b *logbook, s screen) error {
	if a.scenes != len(b.scenes) || s.at-a.last.at < alertWithin {
		return nil
	}
	for _, f := range s.findings {
		same := func(old *doctorv1.Finding) bool {
			return old.GetCode() == f.GetCode() && old.GetObject() == f.GetObject()
		}
		lasts := strings.HasPrefix(f.GetObject(), "SMTPConnector/") && f.GetResult() == doctor.Fail && slices.ContainsFunc(a.last.findings, same)
		if lasts && len(a.openAlerts()) == 0 {
			return fmt.Errorf("has had %s of %s since %s, and no alert is open", f.GetCode(), f.GetObject(), seconds(a.last.at))
		}
	}
	return nil
}

// openAlerts returns the code and the object of each alert that has not ended.
func (w *world) openAlerts() (open []string) {
	w.journal.mu.Lock()
	defer w.journal.mu.Unlock()
	for _, p := range w.journal.pages {
		for _, n := range p.notices {
			subject := n.Code + " of " + n.Object
			open = slices.DeleteFunc(open, func(other string) bool { return other == subject })
			if !n.Ended {
				open = append(open, subject)
			}
		}
	}
	return open
}

func TestANewConnectorInheritsNoWarningFromItsNamesake(t *testing.T) {
	for name, deleted := range map[string]bool{"changed": false, "deleted and made again": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := newWorld(t)
				w.do("diagnosis")
				w.do("connector main smartHosts: [main.example]")
				w.do("host main at dot replies 451 4.3.0 Queue file write error")
				w.do("mail to first@office.example")
				w.do("mail to second@office.example")
				w.wait(time.Second)
				w.do("queue freeze")
				if deleted {
					w.do("delete connector main")
				}
				w.do("connector main smartHosts: [main.example], fallback: less-specific")
				w.wait(10 * time.Minute)
				s := w.status()
				warns := func(f *doctorv1.Finding) bool {
					return f.GetCode() == doctor.LinkDegraded && f.GetResult() == doctor.Warn
				}
				if slices.ContainsFunc(s.findings, warns) == deleted {
					t.Errorf("status has:\n%s", s.text)
				}
			})
		})
	}
}
