package examine

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// holdGreetings makes each connection wait for a greeting from the channel.
func (p *passwordHost) holdGreetings(t *testing.T) chan<- string {
	greetings := make(chan string)
	p.greetings.Store(&greetings)
	t.Cleanup(func() { close(greetings) })
	return greetings
}

// inAHurry runs the check smart-host with little time, and expects a finding that is the most serious one.
func (r *worldRig) inAHurry(result doctor.Result, text string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
	defer cancel()
	found := doctor.Fold(Run(ctx, "paris-1", r.node.worldExams(), Only([]string{doctor.SmartHost})))
	says := func(f *doctorv1.Finding) bool { return strings.Contains(f.GetText(), text) }
	if found[0].GetResult() != result || !slices.ContainsFunc(found, says) {
		r.t.Fatalf("got %v, want %v with %q", found, result, text)
	}
}

func TestASlowSmartHostIsJudgedWhenItHasAnswered(t *testing.T) {
	for greeting, want := range map[string]doctor.Result{"220 at last\r\n": doctor.Pass, "554 go away\r\n": doctor.Fail} {
		p := startProvider(t)
		greetings := p.holdGreetings(t)
		r := newWorldRig(t, withSettings("bindings: ['192.0.2.1:25']")+connectorTo("a", "", p.address), internetZone, "192.0.2.1")
		r.inAHurry(doctor.Skip, "no answer yet")
		if got := r.node.Standing(t.Context()); len(got) > 0 {
			t.Errorf("before the greeting: %v", got)
		}
		greetings <- greeting
		r.inAHurry(want, "")
		r.inAHurry(want, "") // This run has a new session, which is slow too.
		if got := r.node.Standing(t.Context()); len(got) > 0 != (want == doctor.Fail) {
			t.Errorf("after %q: %v", greeting, got)
		}
	}
}

func TestAnEarlierQuickAnswerDoesNotPassAMuteHost(t *testing.T) {
	p := startProvider(t)
	r := newWorldRig(t, internetHost+connectorTo("a", "", p.address), internetZone, "192.0.2.1")
	r.expect("", doctor.SmartHost)
	p.holdGreetings(t)
	r.inAHurry(doctor.Skip, "no answer yet")
}
