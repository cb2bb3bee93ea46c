package stories

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testsize"
)

var (
	episodes     = flag.Int("episodes", 40, "how many random episodes to judge the exits of mail by")
	firstEpisode = flag.Int("first-episode", 0, "the seed of the first of them")
	shrinkTo     = flag.String("shrink", "", "a kind of breach, such as \"forbidden exit\": print only the moves of an episode that it needs")
)

func TestMailTakesOnlyPermittedExits(t *testing.T) {
	var seeds []int
	if *firstEpisode == 0 { // These have found faults that the first few dozen miss.
		seeds = []int{140, 231, 247, 256}
	}
	for n := range testsize.Cases(*episodes) {
		seeds = append(seeds, *firstEpisode+n)
	}
	for _, seed := range slices.Compact(slices.Sorted(slices.Values(seeds))) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			e := drawEpisode(seed)
			breaches, story := e.try(t)
			if hasBreach(breaches, *shrinkTo) {
				breaches, story = e.shrink(t, breaches, story)
			}
			for _, b := range breaches {
				t.Error(b)
			}
			if t.Failed() {
				fmt.Printf("# Seed %d. Save this story in testdata to replay it.\n%s\n", seed, strings.Join(story, "\n"))
			}
		})
	}
}

func (e *episode) try(t *testing.T) (breaches []*breach, story []string) {
	simulate(t, func(t *testing.T) {
		b := e.play(newWorld(t))
		breaches, story = append(b.judgeExits(), b.judgeReviews()...), b.story
	})
	return breaches, story
}

func hasBreach(breaches []*breach, kind string) bool {
	return slices.ContainsFunc(breaches, func(b *breach) bool { return b.kind == kind })
}

// shrink leaves out ever shorter runs of moves, as long as the breach remains.
func (e *episode) shrink(t *testing.T, breaches []*breach, story []string) ([]*breach, []string) {
	e.moves, e.finale = slices.Concat(e.moves, e.finale), nil
	for _, moves := range []*[]move{&e.moves, &e.start, &e.moves} {
		for run := (len(*moves) + 1) / 2; run > 0; run /= 2 {
			for end := len(*moves); end > 0; end -= run {
				whole := *moves
				*moves = slices.Concat(whole[:max(end-run, 0)], whole[end:])
				found, shorter := e.try(t)
				if hasBreach(found, *shrinkTo) {
					breaches, story = found, shorter
				} else {
					*moves = whole
				}
			}
		}
	}
	return breaches, story
}
