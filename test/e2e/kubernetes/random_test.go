//go:build cluster

package kubernetes

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var (
	seed  = flag.Uint64("seed", 0, "the seed of the first run; 0 draws one")
	seeds = flag.Int("seeds", 1, "the number of runs, each with its own seed and namespace")
	steps = flag.Int("steps", 200, "the number of random steps in each run")
)

// A step begins something and returns, so that the next step meets a cluster that is still busy.
type step struct {
	text  string
	do    func(*release)
	pause time.Duration
}

// A plan draws steps from a seed alone, so it knows the state that its steps lead to.
type plan struct {
	*rand.Rand
	replicas      int
	smartHostDown bool
	changes       int
}

func (p *plan) next() step {
	kinds := []func() step{p.deletePod, p.deletePod, p.killPod, p.scale, p.scale, p.roll, p.changeValues, p.stopEverything, p.switchSmartHost}
	if p.replicas >= 3 {
		kinds = append(kinds, p.loseVolume, p.loseVolume)
	}
	s := kinds[p.IntN(len(kinds))]()
	s.pause = time.Duration(p.IntN(8000)) * time.Millisecond
	return s
}

func (p *plan) deletePod() step {
	pod := podName(p.IntN(p.replicas))
	return step{text: "delete " + pod, do: func(r *release) { r.deletePod(pod) }}
}

func (p *plan) killPod() step {
	pod := podName(p.IntN(p.replicas))
	return step{text: "kill " + pod, do: func(r *release) { r.killPod(pod) }}
}

func (p *plan) loseVolume() step {
	pod := podName(p.IntN(p.replicas))
	if p.IntN(2) == 0 {
		return step{text: "kill " + pod + " and delete its volume", do: func(r *release) { r.loseVolume(pod, "--now") }}
	}
	return step{text: "delete " + pod + " and its volume", do: func(r *release) { r.loseVolume(pod) }}
}

func (p *plan) scale() step {
	replicas := (p.replicas+p.IntN(4))%5 + 1 // any other number from 1 to 5
	p.replicas = replicas
	return step{text: fmt.Sprint("scale to ", replicas), do: func(r *release) { r.scale(replicas) }}
}

func (p *plan) roll() step {
	return step{text: "roll an update", do: func(r *release) {
		r.changePodTemplate()
		r.upgrade()
	}}
}

// addedNetwork is the relay network that the latest change of the values has added.
func (p *plan) addedNetwork() string { return fmt.Sprintf("203.0.113.%d", p.changes%250+1) }

func (p *plan) changeValues() step {
	p.changes++
	network := p.addedNetwork()
	return step{text: "let " + network + " relay", do: func(r *release) {
		r.values["relayNetworks"] = append(ownNetworks(), network)
		r.upgrade()
	}}
}

func (p *plan) stopEverything() step {
	if p.IntN(2) == 0 {
		return step{text: "kill all pods", do: func(r *release) { r.kubectl("delete", "pods", "--all", "--now", "--wait=false").OK(r) }}
	}
	restart := p.scale()
	return step{text: "scale to 0, then " + restart.text, do: func(r *release) {
		r.scale(0)
		r.settle()
		restart.do(r)
	}}
}

func (p *plan) switchSmartHost() step {
	p.smartHostDown = !p.smartHostDown
	if p.smartHostDown {
		return step{text: "stop the smart host", do: func(r *release) { r.smartHost.down.Store(true) }}
	}
	return step{text: "start the smart host", do: func(r *release) { r.smartHost.down.Store(false) }}
}

// After 200 random steps under steady mail, all accepted mail has arrived, one organisation remains, and doctor passes.
func TestRandomSteps(t *testing.T) {
	first := *seed
	if first == 0 {
		first = rand.Uint64N(1e9) + 1
	}
	for s := first; s < first+uint64(*seeds); s++ {
		t.Run(fmt.Sprint("seed-", s), func(t *testing.T) {
			t.Parallel()
			takeSteps(t, s)
		})
	}
}

func takeSteps(t *testing.T, seed uint64) {
	var taken []string
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("-seed %d -steps %d has failed after these steps:\n%s", seed, len(taken), strings.Join(taken, "\n"))
		}
	})
	p := &plan{Rand: rand.New(rand.NewPCG(seed, 0)), replicas: 3}
	r := newRelease(t)
	r.install(p.replicas)
	tr := startTraffic(t, r.serviceAt(name, "25"))
	for i := range *steps {
		s := p.next()
		taken = append(taken, fmt.Sprintf("%s %3d %s", time.Now().UTC().Format(time.TimeOnly), i+1, s.text))
		t.Log(taken[i])
		s.do(r)
		time.Sleep(s.pause) // waits for nothing, and only varies the moment at which the next step strikes
	}
	r.settle()
	r.checkMail(tr)
	r.checkOrganization()
	if p.changes > 0 {
		harness.Has(t, r.ctl(podName(0), "get", "VirtualServer", "mx", "-o", "yaml").OK(t).Stdout, p.addedNetwork())
	}
	r.watcher.reportTimes()
}
