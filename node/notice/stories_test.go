package notice

import (
	"errors"
	"fmt"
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
