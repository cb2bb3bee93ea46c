//go:build integration

package bench

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

var (
	soundRows    = flag.String("soundness", "", "regular expression for the names of the rows that BenchmarkSoundness runs; the default is all")
	soundFor     = flag.Duration("soundness-for", 30*time.Minute, "how long BenchmarkSoundness sends mail")
	soundBurners = flag.Int("soundness-burners", runtime.NumCPU(), "how many threads keep the processors busy during BenchmarkSoundness")
)

// soundLine is a row of BenchmarkSoundness.
type soundLine struct {
	name, text string
	path       wan.Path
	full       bool // Scans follow each other without a pause.
	picky      bool // The smart host defers some recipients.
}

var soundLines = []soundLine{
	{name: "Near", text: "30 ms of round trip", path: sickhost.Near},
	{name: "Far", text: "600 ms of round trip", path: wan.Path{Delay: 300 * time.Millisecond}},
	{name: "Full", text: "2 Mbit/s, which scans keep full", path: wan.Path{Delay: sickhost.Near.Delay, Rate: 2 * wan.Mbit}, full: true},
	{name: "Picky", text: "greylisting, a full mailbox and a bad domain", path: sickhost.Near, picky: true},
}

// BenchmarkSoundness sends mixed mail over sound lines while the processors are busy, and fails if a link is degraded.
// Each row has an organisation of two sites as in BenchmarkDetours, and its path lies between all hosts.
func BenchmarkSoundness(b *testing.B) {
	rows := chosen(b, *soundRows, soundLines, func(l soundLine) string { return l.name })
	sites := make([]*sickhost.Sites, len(rows))
	sideBySide(b, len(rows), func(i int) { sites[i] = sickhost.NewSites(b, sickhost.Plan{Name: rows[i].name}) })
	ctx, cancel := context.WithTimeout(b.Context(), *soundFor)
	defer cancel()
	for range *soundBurners {
		go func() {
			for ctx.Err() == nil {
				runtime.Gosched() // The lines run in this process too, and must not wait for their turn.
			}
		}()
	}
	lines := make([]string, len(rows))
	sideBySide(b, len(rows), func(i int) { lines[i] = rows[i].play(ctx, sites[i]) })
	printTable(b, "Row\tLine\tMessages\tDelay: median\tworst\tDegraded", lines)
	for i, s := range sites {
		for _, line := range s.Logged("link_degraded") {
			b.Errorf("%s, %s", rows[i].name, line)
		}
	}
}

func (l soundLine) play(ctx context.Context, s *sickhost.Sites) string {
	s.SetPaths(l.path)
	s.Usual.Change(func(b *sickhost.Behaviour) {
		b.PerMessage = 200 * time.Millisecond
		b.Rcpt = pickyReplies()
	})
	sites := s.Names()
	letters := make([][]sample, len(sites))
	var wg sync.WaitGroup
	for i, site := range sites {
		wg.Go(func() { letters[i] = l.sendMixed(ctx, s, site) })
		if l.full {
			wg.Go(func() { keepFull(ctx, s, site) })
		}
	}
	wg.Wait()
	all := slices.Concat(letters...)
	awaitAll(s, all, time.Minute)
	return fmt.Sprintf("%s\t%s\t%d\t%s\t%d", l.name, l.text, len(all), delaysOf(all, s.Arrivals()), len(s.Logged("link_degraded")))
}

// pickyReplies defers the recipients that sendMixed has marked by their names.
func pickyReplies() func(name string) string {
	var seen sync.Map
	return func(name string) string {
		switch kind, _, _ := strings.Cut(name, "-"); kind {
		case "grey":
			if first, _ := seen.LoadOrStore(name, time.Now()); time.Since(first.(time.Time)) < time.Minute {
				return sickhost.Greylisted
			}
		case "full":
			return "452 4.2.2 The mailbox is full"
		case "bad":
			return "451 4.3.0 Temporary lookup failure"
		}
		return ""
	}
}

// sendMixed sends messages of many sizes, with bursts and with pauses in which connections close. It returns the messages that
// the host does not defer.
func (l soundLine) sendMixed(ctx context.Context, s *sickhost.Sites, site string) (letters []sample) {
	sizes := []int{2000, 2000, 2000, 2000, 5000, 5000, 20_000, 20_000, 100_000, 500_000}
	pauses := []time.Duration{0, 0, 0, 0, 2, 2, 4, 4, 8, 30}
	for n := 0; ctx.Err() == nil; n++ {
		name := fmt.Sprint(site, "-", n)
		domain := fmt.Sprintf("@partner-%d.test", rand.N(5))
		if l.picky && rand.N(2) == 0 {
			deferred := []string{"grey-" + name + domain, "full@partner-0.test", "bad-" + name + "@bad.test"}
			s.Send(site, deferred[rand.N(len(deferred))], smallMessage)
		} else {
			letters = append(letters, sample{name, s.Send(site, name+domain, sizes[rand.N(len(sizes))])})
		}
		select {
		case <-ctx.Done():
		case <-time.After(rand.N(pauses[rand.N(len(pauses))]*time.Second + 1)):
		}
	}
	return letters
}

// keepFull keeps three scans of a site under way.
func keepFull(ctx context.Context, s *sickhost.Sites, site string) {
	const underWay = 3
	name := func(n int) string { return fmt.Sprint("scan-", site, "-", n) }
	for n := 0; ctx.Err() == nil; {
		if n >= underWay && len(s.Arrivals()[name(n-underWay)]) == 0 {
			time.Sleep(time.Second)
			continue
		}
		s.Send(site, name(n)+"@partner.test", 3_000_000)
		n++
	}
}
