package alerting

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
)

func TestHeartbeatStopsForAFailureThatNobodyHasHeardOf(t *testing.T) {
	for name, objects := range map[string]string{"the channel refuses": channels, "only a heartbeat": channels[strings.LastIndex(channels, "---"):]} {
		t.Run(name, func(t *testing.T) {
			simulate(t, "a p", objects, func(w *world) {
				w.set(func() { w.refusal = errors.New("404") })
				w.fail(fault(doctor.Fail, doctor.ProviderHold, "SMTPConnector/out", "p"))
				w.expect(promised)
				w.set(func() { clear(w.beats) })
				w.expect(10 * time.Minute)
				w.set(func() {
					if w.beats["a"] != 0 {
						t.Errorf("calls: %v", w.beats)
					}
				})
			})
		})
	}
}

func TestSenderThatCannotDialOutLeavesTheRole(t *testing.T) {
	for _, names := range []string{"a b", "a b c"} {
		simulate(t, names, channels, func(w *world) {
			for _, name := range w.names[1:] {
				w.restart(name, time.Minute) // a becomes the sender
			}
			w.during(time.Hour)
			w.set(func() { w.walled = "a" })
			w.fail(fault(doctor.Fail, doctor.DiskFull, "/var", "b"))
			if got := strings.Join(w.during(4*time.Minute), "; "); strings.Count(got, "fail disk-full b") != 1 {
				t.Errorf("got %q", got)
			}
			w.expect(time.Hour)
		})
	}
}

func TestWarningOfAnExpiryDoesNotEndAtTheExpiry(t *testing.T) {
	for warning, failure := range map[string]string{doctor.SecretExpiring: doctor.SecretExpired, doctor.CertExpiring: doctor.CertExpired} {
		simulate(t, "a", channels, func(w *world) {
			w.fail(fault(doctor.Warn, warning, "SMTPConnector/out", "a"))
			w.expect(time.Hour, "warn "+warning+" a")
			w.fail(fault(doctor.Fail, failure, "SMTPConnector/out", "a"))
			w.expect(time.Hour, "fail "+failure+" a")
			w.fail()
			w.expect(time.Hour, "over "+failure+" a; over "+warning+" a")
		})
	}
}

func TestLoginThatWasNotTriedIsNotOver(t *testing.T) {
	simulate(t, "a", channels, func(w *world) {
		answer := func(out, other string) {
			w.fail(doctor.JudgeNextHops([]doctor.NextHop{
				{Objects: []string{"SMTPConnector/out"}, Hosts: []doctor.HostAnswer{{Code: out}}},
				{Objects: []string{"SMTPConnector/other"}, Hosts: []doctor.HostAnswer{{Code: other}}},
			})...)
		}
		answer(doctor.SmartHostLogin, "")
		w.expect(time.Hour, "fail smart-host-login")
		answer(doctor.SmartHost, "")
		w.expect(time.Hour, "fail smart-host")
		answer("", doctor.SmartHost) // the other connector does not keep this trouble open
		if got := strings.Join(w.during(time.Hour), "; "); !strings.Contains(got, "over smart-host-login") {
			t.Errorf("got %q", got)
		}
	})
}

func TestNoticesThatDidNotFitFollow(t *testing.T) {
	simulate(t, "a", channels, func(w *world) {
		var faults []doctor.Finding
		for i := range 45 {
			faults = append(faults, fault(doctor.Fail, doctor.Milter, fmt.Sprint("VirtualServer/", i), "a"))
		}
		w.fail(faults...)
		got := strings.Join(w.during(10*time.Minute), "; ")
		w.fail()
		got += strings.Join(w.during(10*time.Minute), "; ")
		if began, ended := strings.Count(got, "fail"), strings.Count(got, "over"); began != 45 || ended != 45 {
			t.Errorf("%d beginnings and %d ends of 45 failures", began, ended)
		}
	})
}

func TestStandingAdviceIsToldByItself(t *testing.T) {
	simulate(t, "a", channels, func(w *world) {
		advice := []doctor.Finding{fault(doctor.Warn, doctor.NotStrict, "")}
		outage := fault(doctor.Fail, doctor.SmartHost, "SMTPConnector/out", "a")
		w.fail(fault(doctor.Warn, doctor.NoIssuer, ""))
		w.expect(7*time.Minute, "warn no-issuer")

		// The channel refuses for a while, so that all of this is owed at once.
		owedTogether := func(away time.Duration, faults ...doctor.Finding) {
			w.set(func() { w.refusal = errors.New("503") })
			w.fail(faults...)
			w.expect(away)
			w.set(func() { w.refusal = nil })
		}
		owedTogether(time.Hour, append(advice, outage)...)
		w.expect(6*time.Minute, "fail smart-host a")
		w.expect(time.Hour, "over no-issuer; warn not-strict")

		advice = append(advice, fault(doctor.Warn, doctor.BackupsOnOneDisk, ""))
		owedTogether(25*time.Hour, append(advice, outage)...)
		w.expect(6*time.Minute, "fail smart-host a") // the reminder
		w.expect(time.Hour, "warn backups-on-one-disk")

		owedTogether(2 * time.Hour)
		w.expect(6*time.Minute, "over smart-host a")
		w.expect(time.Hour, "over backups-on-one-disk; over not-strict")
	})
}

func TestNoticeOfDeadHostsTellsOfTheLostMajority(t *testing.T) {
	simulate(t, "a b c", channels, func(w *world) {
		lastTitle := func(want string) (text string) {
			t.Helper()
			w.set(func() {
				n := w.notices[len(w.notices)-1]
				if n.Title != want {
					t.Errorf("the title is %q, want %q", n.Title, want)
				}
				text = n.Text
			})
			return text
		}
		switchOff := func(name string) {
			w.kill(name)
			w.set(func() { w.side[name] = 1 })
		}
		switchOff("a")
		w.expect(promised, "fail network-partition a")
		lastTitle("a: the host does not answer")

		switchOff("b")
		w.fail(doctor.Finding{Code: doctor.EtcdDown, Result: doctor.Fail, Object: doctor.Etcd, DependsOn: []string{"Server/a", "Server/b"}})
		w.expect(promised, "fail network-partition b")
		if text := lastTitle("b: the host does not answer, and etcd has lost its quorum"); !strings.Contains(text, "still accept and deliver mail") {
			t.Errorf("the text says nothing about mail: %s", text)
		}
	})
}

// Whatever the rhythm of the kills is, and whichever node is the sender, the channel hears of the node in time.
func TestANodeThatIsKilledAgainAndAgainIsTold(t *testing.T) {
	for _, victim := range []string{"a", "c"} {
		for _, life := range []struct{ up, down time.Duration }{{42, 3}, {20, 10}, {12, 18}, {5, 3}, {1, 29}} {
			simulate(t, "a b c", channels, func(w *world) {
				var kills []int64
				for began := time.Now(); time.Since(began) < 3*(life.up+life.down)*time.Second+promised; {
					w.restart(victim, life.down*time.Second)
					kills = append(kills, time.Now().UnixMilli())
					w.fail(doctor.Killed(victim, kills)...)
					time.Sleep(life.up * time.Second)
				}
				got := w.during(0)
				namesVictim := func(message string) bool {
					return strings.Contains(message, "fail node-killed "+victim) || strings.Contains(message, "fail node-silent "+victim)
				}
				if !slices.ContainsFunc(got, namesVictim) {
					t.Errorf("%s is up for %d s and down for %d s: got %q", victim, life.up, life.down, got)
				}
				w.fail()
				if end := strings.Join(w.during(time.Hour), "; "); !strings.Contains(end, "over node-") {
					t.Errorf("the end is not told: %q", end)
				}
			})
		}
	}
}

// One sighting must do, because the node may be down at the next survey.
func TestKillsAreToldAfterOneSighting(t *testing.T) {
	simulate(t, "a b", channels, func(w *world) {
		w.fail(doctor.Killed("b", []int64{1, 2, 3})...)
		w.expect(31*time.Second, "fail node-killed b")
	})
}

func TestUrgentWarningDoesNotWaitLikeOthers(t *testing.T) {
	simulate(t, "a", channels, func(w *world) {
		expiry := fault(doctor.Warn, doctor.SecretExpiring, "SMTPConnector/out", "a")
		w.fail(expiry)
		w.expect(7*time.Minute, "warn secret-expiring a")
		w.fail(expiry, fault(doctor.Warn, doctor.BusyClient, "client 192.0.2.1", "a"))
		w.expect(promised, "warn client-floods a")
	})
}
