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

func TestADrainedGroupHidesOnlyItsAbsence(t *testing.T) {
	for name, c := range map[string]struct {
		drainAt, undrainAt, backAt time.Duration
		also                       string
		want                       []string
	}{
		"off for hours":          {0, 6 * time.Hour, 5 * time.Hour, "", nil},
		"undrained during boot":  {0, time.Hour, time.Hour + 4*time.Minute, "", nil},
		"it stays off":           {0, time.Hour, 2 * time.Hour, "", []string{"Server/c", "over Server/c"}},
		"no quorum":              {0, 6 * time.Hour, time.Hour, doctor.EtcdDown, []string{"etcd", "over etcd"}},
		"drained after it fails": {10 * time.Minute, 8 * time.Hour, 8 * time.Hour, "", []string{"Server/c"}},
	} {
		w := NewWatch(NewLog(), 1)
		var told []string
		for at := time.Duration(0); at < 7*time.Hour; at += Round {
			now, checks := epoch.Add(at), []string{doctor.NodeSilent, doctor.ServerDown, doctor.EtcdDown}
			var found []doctor.Finding
			if at < c.backAt {
				found = []doctor.Finding{failureOfC(doctor.NodeSilent), failureOfC(doctor.ServerDown), {Code: c.also, Result: doctor.Fail, Object: doctor.Etcd}}
			}
			findings := doctor.Complete(checks, found)
			for _, f := range findings {
				f.OfDrainedGroup = f.GetObject() == "Server/c" && at >= c.drainAt && at < c.undrainAt
			}
			w.Observe(Survey{Checks: checks, Findings: findings}, []string{"chat"}, now)
			items := w.Owed("chat", now)
			for _, it := range items {
				told = append(told, map[bool]string{true: "over "}[it.Ended]+it.Finding.GetObject())
			}
			w.log.Told("chat", items, now)
		}
		if !slices.Equal(told, c.want) {
			t.Errorf("%s: told %q, want %q", name, told, c.want)
		}
	}
}
