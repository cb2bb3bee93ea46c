package stories

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// logbook is what was done in an episode, and what the hosts and the administrator have seen.
type logbook struct {
	// scenes has one entry for the start, and one for each move but a wait.
	scenes    []scene
	layout    string
	end       time.Time
	sightings []sighting
	// failures are the bounces and refusals.
	failures []failedMail
	story    []string
}

// scene is a move, with the situation that follows it.
type scene struct {
	move
	situation
	at      time.Time
	line    string
	message string   // the name of the move's mail
	review  []string // of the move's change
}

type failedMail struct {
	event
	when time.Time
}

// play performs an episode with the commands of a story. settings come before its own.
func (e *episode) play(w *world, settings ...string) *logbook {
	b, now := &logbook{layout: e.layout}, newSituation()
	var mu sync.Mutex
	var sightings []sighting
	w.witness = func(s sighting) {
		mu.Lock()
		defer mu.Unlock()
		sightings = append(sightings, s)
	}
	do := func(lines []string) (review []string) {
		for _, line := range lines {
			w.do(line)
			news := w.news()
			b.story = append(append(b.story, line), transcribe(news)...)
			for _, n := range news {
				if text, ok := strings.CutPrefix(n.text, reviewSays); ok {
					review = append(review, text)
				} else if n.kind == bounce || n.kind == refusal {
					b.failures = append(b.failures, failedMail{n, w.journal.start.Add(n.at)})
				}
			}
		}
		return review
	}
	do(append(settings, "reviews", "mx "+mxHost))
	if e.layout != "" {
		do([]string{e.layout + " " + farNode})
	}
	for _, m := range e.start {
		do(m.lines(&now))
	}
	do([]string{"reports"})
	b.scenes = []scene{{situation: now.clone(), at: time.Now()}}
	for _, m := range slices.Concat(e.moves, e.finale) {
		lines := m.lines(&now)
		next := scene{move: m, situation: now.clone(), at: time.Now()}
		if m.mail != nil {
			next.message = messageName(w.sent + 1)
			lines = m.mail.lines(next.message, &now)
		}
		next.line, next.review = strings.Join(lines, "; "), do(lines)
		if lines != nil && !strings.HasPrefix(next.line, "wait") {
			b.scenes = append(b.scenes, next)
		} else if lines != nil && e.afterWait != nil {
			mu.Lock()
			b.sightings = slices.Clone(sightings)
			mu.Unlock()
			e.afterWait(b)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	b.end, b.sightings = time.Now(), slices.Clone(sightings)
	return b
}

// during returns the scenes that were in force at some time of a period.
func (b *logbook) during(from, to time.Time) []scene {
	first, last := 0, 0
	for i, s := range b.scenes {
		if s.at.Before(from) {
			first = i
		}
		if !s.at.After(to) {
			last = i
		}
	}
	return b.scenes[first : max(first, last)+1]
}

// endOf returns when a scene gives way to the next.
func (b *logbook) endOf(scene int) time.Time {
	if scene+1 < len(b.scenes) {
		return b.scenes[scene+1].at
	}
	return b.end
}

// clock writes a time as the transcript does.
func (b *logbook) clock(at time.Time) string { return seconds(at.Sub(b.scenes[0].at)) }
