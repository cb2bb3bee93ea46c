//go:build integration

package setup

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestALaterStartIsLikeAFirstOne(t *testing.T) {
	const seeds, steps = 20, 25
	refusals := 0
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			l := &life{t: t, random: rand.New(rand.NewPCG(seed, 0)), given: onRelay(Answers{}), files: [2]string{secretIn(t, ""), secretIn(t, "")}}
			l.drawProvider()
			l.newSecrets()
			l.f, l.stored = freshRelay(t, newContainer(t), l.given)
			for range steps {
				if l.step() {
					refusals++
				}
			}
		})
	}
	t.Logf("%d of %d steps were refused", refusals, seeds*steps)
	if refusals == 0 {
		t.Error("no step has met a conflict")
	}
}
