package troubles

import (
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
)

func failureOfC(code string) doctor.Finding {
	return doctor.Finding{Code: code, Result: doctor.Fail, Object: "Server/c", Nodes: []string{"c"}}
}

func TestADeathIsANewAlert(t *testing.T) {
	// Link state may notice a death only after its first alert, which needs no second one.
	for downAt, want := range map[time.Duration]int{0: 1, 90 * time.Second: 1, 10 * time.Minute: 2} {
		told, _ := watchFor(NewWatch(NewLog(), 1), 0, 12*time.Minute, func(at time.Duration) []doctor.Finding {
			if at < downAt {
				return []doctor.Finding{failureOfC(doctor.NodeSilent)}
			}
			return []doctor.Finding{failureOfC(doctor.NodeSilent), failureOfC(doctor.ServerDown)}
		})
		if !slices.Equal(told, slices.Repeat([]string{"Server/c"}, want)) {
			t.Errorf("down after %v: told %q, want %d alerts", downAt, told, want)
		}
	}
}

func TestADrainedHostMayReboot(t *testing.T) {
	stopped, off := failureOfC(doctor.NodeSilent), failureOfC(doctor.NetworkPartition)
	stopped.Maintenance, off.Maintenance = true, true
	for name, c := range map[string]struct {
		away   time.Duration
		effect string
		alert  bool
	}{
		"a reboot":      {10 * time.Minute, doctor.LinkDown, false},
		"it stays away": {20 * time.Minute, doctor.LinkDown, true},
		"mail waits":    {3 * time.Minute, doctor.MailStalled, true},
		"no quorum":     {3 * time.Minute, doctor.EtcdDown, true},
	} {
		told, _ := watchFor(NewWatch(NewLog(), 1), 0, 30*time.Minute, func(at time.Duration) (found []doctor.Finding) {
			if at < c.away+90*time.Second { // A link stays down until its next probe.
				found = append(found, failureOfC(c.effect))
			}
			if at < c.away {
				found = append(found, stopped)
			}
			if at < c.away && at%(4*time.Minute) < 3*time.Minute { // The host comes up in between, without its node.
				found = append(found, off)
			}
			return found
		})
		if len(told) > 0 != c.alert {
			t.Errorf("%s: told %q", name, told)
		}
	}
}
