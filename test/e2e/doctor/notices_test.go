//go:build integration

package doctor

import (
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var noticeSpeed = flag.Int("notice-speed", 0, "run TestNotices, with the waiting times of notices divided by this number")

// Each accident of TestDoctor gives one notice that names its cause, and one that ends it.
func TestNotices(t *testing.T) {
	if *noticeSpeed == 0 {
		t.Skip("`make test-all PART=notices` runs this test")
	}
	t.Setenv("POSTROAD_TEST_NOTICE_SPEED", fmt.Sprint(*noticeSpeed))
	for name, list := range map[string][]breakage{
		"hosts": slices.Concat(hostBreakages, clockBreakages), "settings": settingBreakages, "records": recordBreakages,
		"cluster": clusterBreakages, "peers": peerBreakages,
	} {
		t.Run(name, func(t *testing.T) {
			s := healthy(t)
			t.Parallel() // The sites start one by one, because five starts at once starve etcd on a small machine.
			channel := s.addChannel()
			for _, b := range list {
				s.subtest(b.name, func() { b.isTold(s, channel) })
			}
		})
	}
}

// addChannel puts the receiver on a host that no accident cuts off from all nodes. The first node becomes
// the sender, because some accidents can be seen only from there.
func (s *site) addChannel() *harness.Notices {
	channel := &harness.Notices{}
	l, err := s.host["internet"].Listen(s.ctx, "tcp", ":8080")
	harness.Must(s.t, err)
	server := &http.Server{Handler: channel}
	go server.Serve(l)
	s.t.Cleanup(func() { server.Close() })
	s.write("hook.url", "http://"+internetAddress+":8080/")
	for _, n := range s.nodes[1:] {
		s.run[n].Stop()
	}
	s.pipe(fmt.Sprintf("{kind: Channel, name: hook, spec: {type: webhook, urlFile: %q}}", s.path("hook.url")), "apply", "-f", "-").OK(s.t)
	harness.Shows(s.t, *patience, harness.File(s.path(s.nodes[0]+".log")), "notice_sender_began")
	for _, n := range s.nodes[1:] {
		s.restart(n)
	}
	s.well()
	return channel
}

// news leaves out the warnings that every installation by hand has.
func news(channel *harness.Notices) []harness.Notice {
	return slices.DeleteFunc(channel.All(), func(n harness.Notice) bool { return slices.Contains(byHand, n.Code) })
}

// standing returns the notices whose end has not been told.
func standing(all []harness.Notice) (open []harness.Notice) {
	for _, n := range all {
		open = slices.DeleteFunc(open, func(o harness.Notice) bool { return n.Ended && o.Code == n.Code && o.Object == n.Object })
		if !n.Ended {
			open = append(open, n)
		}
	}
	return open
}

func (b breakage) isTold(s *site, channel *harness.Notices) {
	// A trouble that the table repeats counts as flapping, so its end may take an hour.
	within := *patience + 80*time.Minute/time.Duration(*noticeSpeed) + 2*time.Minute // No speed shortens the delay of node-not-reached.
	allOver := func() error {
		if open := standing(news(channel)); len(open) > 0 {
			return fmt.Errorf("not ended: %+v", open)
		}
		return nil
	}
	harness.Eventually(s.t, within, allOver)
	before := len(news(channel))
	// The ends of a partition come in one notice or in two, so the second may arrive during the next accident.
	told := func() []harness.Notice {
		return slices.DeleteFunc(news(channel)[before:], func(n harness.Notice) bool { return n.Ended && n.Code == "network-partition" })
	}
	b.harm(s)
	// A change of the configuration makes the daily checks run.
	s.pipe(fmt.Sprintf("{kind: Schedule, name: unused, spec: {open: ['Mon 00:00-%02d:00']}}", 1+before%23), "apply", "-f", "-", "--timeout", "2s")
	sides := 1
	if b.code == "network-partition" {
		sides = 2
	}
	harness.Eventually(s.t, within, func() error {
		if got := told(); len(got) < sides {
			return fmt.Errorf("want a notice of %s from %d sides, got %+v", b.code, sides, got)
		}
		return nil
	})
	b.findAndCure(s)
	harness.Eventually(s.t, within, allOver)
	s.well()
	got := told()
	s.t.Logf("told: %+v", got)
	began := slices.DeleteFunc(slices.Clone(got), func(n harness.Notice) bool { return n.Ended })
	if len(began) != sides || sides == 2 && slices.Equal(began[0].Nodes, began[1].Nodes) || slices.ContainsFunc(got, func(n harness.Notice) bool {
		return n.Code != b.code || !strings.EqualFold("RESULT_"+n.Result, b.result)
	}) ||
		sides == 1 && !strings.Contains(began[0].Object+" "+began[0].Text, b.about) {
		s.t.Errorf("want %s about %q and its end, got %+v", b.code, b.about, got)
	}
}
