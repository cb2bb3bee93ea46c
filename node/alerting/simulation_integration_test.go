//go:build integration

package alerting

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
)

// Each world goes through accidents in a random order and at random moments, with slow surveys
// and a node that lacks the channel's file. Every accident is told once, in time, and ended once.
func TestRandomWorlds(t *testing.T) {
	for seed := range uint64(*seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
			simulate(t, "a b c d e", channels, func(w *world) {
				order := r.Perm(5)
				node := func(i int) string { return w.names[order[i]] }
				w.set(func() {
					w.unable[node(1)] = true
					w.slow = upTo(12 * time.Second)
				})
				rollingRestart := func() {
					for _, i := range r.Perm(5) {
						w.restart(w.names[i], upTo(20*time.Second))
						time.Sleep(upTo(40 * time.Second))
					}
				}
				accidents := []func(){
					func() {
						dead := node(r.IntN(5))
						w.kill(dead)
						w.expect(promised, "fail node-silent "+dead)
						w.expect(upTo(time.Hour))
						w.start(dead)
						w.expect(3*time.Minute, "over node-silent "+dead)
					},
					func() {
						w.fail(fault(doctor.Fail, doctor.EtcdDown, doctor.Etcd))
						w.expect(promised, "fail etcd-down")
						rollingRestart()
						w.expect(5 * time.Minute)
						w.fail()
						w.expect(3*time.Minute, "over etcd-down")
					},
					func() {
						near := []string{node(0), node(1), node(2)}
						far := []string{node(3), node(4)}
						slices.Sort(near)
						slices.Sort(far)
						w.set(func() { w.side[far[0]], w.side[far[1]] = 1, 1 })
						w.expect(promised, "fail network-partition "+strings.Join(near, ","), "fail network-partition "+strings.Join(far, ","))
						w.expect(upTo(time.Hour))
						w.set(func() { clear(w.side) })
						if got := w.during(3 * time.Minute); len(got) == 0 || len(got) > 2 || strings.Contains(strings.Join(got, ""), "fail") {
							t.Fatalf("after the partition: %q", got)
						}
					},
					func() {
						at := node(r.IntN(5))
						for range 30 {
							w.fail(fault(doctor.Fail, doctor.LinkDown, "SMTPConnector/out", at))
							time.Sleep(20*time.Second + upTo(time.Minute))
							w.fail()
							time.Sleep(20*time.Second + upTo(2*time.Minute))
						}
						if got := w.during(90 * time.Minute); len(got) < 2 || len(got) > 6 || got[len(got)-1] != "over link-down "+at {
							t.Fatalf("a link that flaps 30 times: %q", got)
						}
					},
					rollingRestart,
				}
				for _, i := range r.Perm(len(accidents)) {
					w.expect(time.Hour + upTo(time.Minute))
					accidents[i]()
					w.expect(time.Hour + 5*time.Minute)
				}
			})
		})
	}
}
