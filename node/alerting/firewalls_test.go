package alerting

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
)

func (w *world) senders() string {
	var names []string
	for _, name := range w.names {
		var h *host
		w.set(func() { h = w.running[name] })
		if h == nil {
			continue
		}
		h.notifier.mu.Lock()
		if h.notifier.lease.Sending() {
			names = append(names, name)
		}
		h.notifier.mu.Unlock()
	}
	return strings.Join(names, " ")
}

// elect restarts the other nodes until a node is the sender.
func (w *world) elect(sender string) {
	others := slices.DeleteFunc(slices.Clone(w.names), func(name string) bool { return name == sender })
	for _, name := range others {
		w.kill(name)
	}
	time.Sleep(2 * time.Minute)
	for _, name := range others {
		w.start(name)
	}
	w.during(time.Hour)
}

// keeps checks that the same node is the only sender for an hour, in which step runs every five seconds.
func (w *world) keeps(sender string, step func(i int)) {
	w.t.Helper()
	for i := range 720 {
		if got := w.senders(); got != sender {
			w.t.Fatalf("after %d s, the senders are %q, want %q", 5*i, got, sender)
		}
		step(i)
		time.Sleep(5 * time.Second)
	}
}

func TestSenderGivesWayToANodeThatReachesMore(t *testing.T) {
	for name, c := range map[string]struct{ closed, want string }{
		"it reaches nobody":            {"a>b a>c a>d", "b c d"}, // These reach as many, so the first to notice wins.
		"it misses one node":           {"a>d b>d", "c"},
		"the best node hears no claim": {"a>c a>d b>c b>d c>d", "d"},
		"they meet only at a third":    {"a>b a>c a>e d>b d>c d>e b>c b>e b>a e>a e>b e>c c>a", "c"},
		"all miss as many":             {"a>d b>d c>d d>a", "a"},
		"nobody can call one node":     {"a>d b>d c>d", "a"},
	} {
		t.Run(name, func(t *testing.T) {
			names := "a b c d"
			if strings.Contains(c.closed, "e") {
				names += " e"
			}
			simulate(t, names, channels, func(w *world) {
				w.elect("a")
				w.set(func() { w.closed = strings.Fields(c.closed) })
				w.during(3 * time.Minute)
				sender := w.senders()
				if !slices.Contains(strings.Fields(c.want), sender) {
					t.Fatalf("the senders are %q, want one of %q", sender, c.want)
				}
				w.keeps(sender, func(int) {})
				w.fail(fault(doctor.Fail, doctor.MailStalled, "", "c"))
				w.expect(promised, "fail "+doctor.MailStalled+" c")
				w.set(func() { w.closed = nil })
				w.keeps(sender, func(int) {})
			})
		})
	}
}

func TestShortOutagesAndDeadNodesMoveNoSender(t *testing.T) {
	simulate(t, "a b c d", channels, func(w *world) {
		w.elect("b")
		w.set(func() { clear(w.lookups) })
		w.keeps("b", func(int) {})
		w.set(func() {
			delete(w.lookups, "b")
			if len(w.lookups) > 0 {
				t.Errorf("in a healthy cluster, these nodes have compared their records: %v", w.lookups)
			}
		})
		w.kill("d")
		w.keeps("b", func(i int) { // The path is closed for 20 seconds of each minute.
			w.set(func() { w.closed = map[bool][]string{true: {"b>c"}}[i%12 < 4] })
		})
	})
}

// Bound on the nodes that call all others to compare themselves with the sender.
func TestFewNodesCompareThemselvesWithTheSender(t *testing.T) {
	simulate(t, "a b c d e f g h i j", channels, func(w *world) {
		comparing := func() (names []string) {
			w.set(func() {
				for _, name := range w.names[1:] {
					if w.lookups[name] > 1 {
						names = append(names, name)
					}
				}
			})
			return names
		}
		w.elect("a")
		w.set(func() { clear(w.lookups) })
		w.restart("j", 10*time.Minute)
		w.during(10 * time.Minute)
		if got := comparing(); len(got) > 0 {
			t.Errorf("after a restart, %v have called all nodes", got)
		}
		w.set(func() { w.closed = []string{"a>j"} })
		w.during(10 * time.Minute)
		if got := comparing(); !slices.Contains(got, w.senders()) || len(got) > 3 {
			t.Errorf("the sender is %q, and %v have called all nodes", w.senders(), got)
		}
	})
}

func TestPerimeterNeverBecomesTheSender(t *testing.T) {
	simulate(t, "admz b", channels, func(w *world) {
		w.set(func() { w.closed = []string{"admz>b"} })
		w.restart("b", time.Minute)
		w.expect(time.Minute)
		w.keeps("b", func(int) {})
		w.fail(fault(doctor.Fail, doctor.MailStalled, "", "b"))
		w.expect(promised, "fail "+doctor.MailStalled+" b")
	})
}

func TestClaimOfAPerimeterNodeIsIgnored(t *testing.T) {
	simulate(t, "admz b", channels, func(w *world) {
		w.fail(fault(doctor.Fail, doctor.DiskFull, "/var", "b"))
		w.expect(promised, "fail disk-full b")
		b := w.running["b"].notifier
		w.keeps("b", func(int) {
			if answer := b.Share("admz", &noticev1.ShareRequest{Claim: true}); answer.GetLog() != nil || answer.GetSender() != "b" {
				t.Fatalf("the perimeter gets the answer %v", answer)
			}
		})
	})
}

func TestPerimeterStillDeliversAlerts(t *testing.T) {
	const onlyThere = "---\n{kind: Channel, name: chat, spec: {type: slack, urlFile: /chat.url, servers: [admz]}}\n"
	for _, c := range []struct{ names, objects, unable string }{{"admz b", onlyThere, ""}, {"admz b", channels, "b"}, {"admz", channels, ""}} {
		simulate(t, c.names, c.objects, func(w *world) {
			w.set(func() { w.unable[c.unable] = true })
			w.fail(fault(doctor.Fail, doctor.EtcdDown, doctor.Etcd))
			w.expect(promised, "fail etcd-down")
		})
	}
}
