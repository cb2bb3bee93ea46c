//go:build integration

// Package slowhosts checks that a smart host that is slow, or that defers a few recipients, keeps its mail and is not reported
// as failed. Each test has a relay that `postroad init` has made. Its smart host is Postfix with postscreen and a before-queue filter.
package slowhosts

import (
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

var long = flag.Bool("long", false, "send more mail and wait for the default timers, which takes 32 minutes")

// within ends before the first regular retry of a message.
const within = 45 * time.Second

// size chooses a value by the flag -long.
func size[T any](usual, ifLong T) T {
	if *long {
		return ifLong
	}
	return usual
}

// The tests mostly wait, so all run at once. With t.Parallel only one would run for each processor.
func TestHealthyPostfix(t *testing.T) {
	var wg sync.WaitGroup
	for name, test := range map[string]func(*testing.T){
		"SlowGreeting":             slowGreeting,
		"SlowGreetingAndFilter":    slowGreetingAndFilter,
		"SlowGreetingAfterOutage":  slowGreetingAfterOutage,
		"SlowReplies":              func(t *testing.T) { slowReplies(t, wan.Path{}) },
		"SlowRepliesBlockedBackup": func(t *testing.T) { slowReplies(t, wan.Path{Cut: true}) },
		"BrokenDNS":                brokenDNS,
		"PostscreenAtFirstHost":    postscreenAtFirstHost,
		"MistypedDomain":           mistypedDomain,
	} {
		wg.Go(func() { t.Run(name, test) })
	}
	wg.Wait()
}

// The checks of init, status and doctor do not take a late greeting for a failure, with or without delivered mail.
func slowGreeting(t *testing.T) {
	s := start(t, greetsAfter(10)...)
	harness.Has(t, s.service.Output(), "!WARNING", "!cannot send")
	s.reportedHealthy()
	s.send(size(3, 48), 5*time.Second)
	s.neverBlamed()
	harness.Has(t, s.ctl("status").OK(t).Stdout, "!FAIL")
}

// One slow reply must not stop the only connector. The long run outlasts the three minutes after which a link goes down.
func slowGreetingAndFilter(t *testing.T) {
	s := start(t, greetsAfter(10)...)
	s.send(1, 0)
	s.allArrive(within)
	s.gateway.delayNext(8 * time.Second)
	s.send(size(2, 20), 12*time.Second)
	s.neverBlamed()
}

// Only a probe can bring a connector back up, so it must wait for the greeting as long as mail does.
func slowGreetingAfterOutage(t *testing.T) {
	s := start(t, greetsAfter(10)...)
	if !*long {
		s.patchConnector("detection.glitchRetries=0 detection.probeInterval=5s")
	}
	s.gateway.Stop()
	s.send(1, 0)
	harness.ShowsMatch(t, size(within, 4*time.Minute), func() string { return s.ctl("linkstate list").Stdout }, `internet +DOWN`)
	s.gateway.machine.Visit(t, s.gateway.Start)
	s.allArrive(size(within, 2*time.Minute))
	harness.Eventually(t, within, func() error { return s.ctl("status").Says(0, "!SMTPConnector/internet") })
}

// The filter takes 6 to 15 s for one message in 30. No mail may bypass it, or wait for a backup that cannot be reached.
func slowReplies(t *testing.T, toBackup wan.Path) {
	s := start(t)
	s.addBackupConnector()
	s.network.Between("office", "backup", toBackup)
	for _, seconds := range size([]int{15, 6}, []int{15, 6, 12, 8, 10, 14}) {
		s.send(5, 200*time.Millisecond)
		s.gateway.delayNext(time.Duration(seconds) * time.Second)
		s.send(1, 7*time.Second) // No other reply shows meanwhile that the host works.
		s.send(24, size(400*time.Millisecond, time.Second))
	}
	s.neverBlamed()
}

// Postfix defers two messages, and its filter two more. Neither they nor their retries count against the host.
func brokenDNS(t *testing.T) {
	s := start(t)
	s.addBackupConnector()
	s.backup.Change(func(b *sickhost.Behaviour) { b.Rcpt = sickhost.Always("450 4.1.2 Domain not found") })
	s.send(1, 0)
	s.allArrive(within)
	s.isDeferred("ann@broken1.test")
	s.isDeferred("bob@broken2.test")
	s.submit("cat@broken3." + goodDomain)
	s.submit("dan@broken4." + goodDomain)
	for range size(2, 9) {
		time.Sleep(10 * time.Second) // Only their early retries reach the host meanwhile.
		s.send(10, 500*time.Millisecond)
		s.ctl("queue retry").OK(t)
	}
	s.neverBlamed()
}

// The second smart host does not relay for us, so mail must wait for the greeting of the first.
func postscreenAtFirstHost(t *testing.T) {
	s := start(t, greetsAfter(6)...)
	s.backup.Change(func(b *sickhost.Behaviour) { b.Rcpt = sickhost.Always("554 5.7.1 Relay access denied") })
	s.patchConnector(fmt.Sprintf(`smartHosts=["[%s]","[%s]"]`, s.gateway.machine.Addr, s.backupMachine.Addr))
	s.send(10, size(2*time.Second, 20*time.Second))
	s.neverBlamed()
}

// The only message of a quiet relay is deferred. The long run outlasts the half hour after which deferrals raise an alert.
func mistypedDomain(t *testing.T) {
	s := start(t)
	s.isDeferred("pat@partnre.test")
	time.Sleep(size(15*time.Second, 31*time.Minute))
	s.neverBlamed()
	s.ctl("doctor --check mail-stalled").OK(t)
	s.send(1, 0)
	s.allArrive(within)
}

// isDeferred submits a message, and waits until Postfix has failed to resolve its domain.
func (s *site) isDeferred(to string) {
	s.t.Helper()
	s.submit(to)
	harness.Shows(s.t, within, s.gateway.Log, "450 4.1.2 <"+to+">")
}
