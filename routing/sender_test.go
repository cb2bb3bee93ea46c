package routing

import "testing"

// reportMap has a cheap connector for sender 1 alone and a dear one for all, both to group b and
// to the outside.
func reportMap(t *testing.T, lines ...string) *story {
	t.Helper()
	s := &story{names: make(map[GUID]string)}
	for _, line := range append([]string{
		"server a-1 a", "server b-1 b", "self a-1",
		"rgc private a b 1 local=a-1 remote=b-1 accept=1", "rgc public a b 9 local=a-1 remote=b-1",
		"smtp news a local=a-1 space=SMTP:*;1 accept=1", "smtp internet a local=a-1 space=SMTP:*;9",
	}, lines...) {
		if err := s.line(line); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func TestReportsUseAListedConnectorAsLastResort(t *testing.T) {
	for name, c := range map[string]struct {
		lines          []string
		inside, beyond string // the connectors; "": the report waits
	}{
		"another way":         {nil, "public", "internet"},
		"named":               {[]string{"set private accept=0,1", "set news accept=0,1"}, "private", "news"},
		"no other way":        {[]string{"set public reject=0", "set internet reject=0"}, "private", "news"},
		"the other way rests": {[]string{"set public disabled", "set internet disabled"}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := reportMap(t, c.lines...)
			table := Build(s.top)
			report := &Message{System: true, Sender: NewSenderSet(NullSender)}
			inside := table.ToServer(guid("b-1"), report)
			beyond := table.ToAddress("SMTP", "x.example", report)
			if s.names[inside.Via] != c.inside || s.names[beyond.Via] != c.beyond || inside.Kind == NoRoute || beyond.Kind == NoRoute {
				t.Errorf("to b over %q (%s), outside over %q (%s)", s.names[inside.Via], inside.Kind, s.names[beyond.Via], beyond.Kind)
			}
		})
	}
}

func TestWhatIfKnowsTheLastResort(t *testing.T) {
	before := reportMap(t, "set internet reject=0", "smtp far b local=b-1 space=SMTP:*.net;1")
	after := reportMap(t, "set internet reject=0", "smtp far b local=b-1 space=SMTP:*.net;1", "set public reject=0")
	e := WhatIf(before.top, after.top, &Message{Sender: NewSenderSet(NullSender)})
	if len(e.CutOff) != 0 || len(e.Ways) != 1 || e.Ways[0].After.Cost != 1 {
		t.Errorf("cut off %v, ways %v", e.CutOff, e.Ways)
	}
	if len(e.Spaces) != 1 || len(e.Spaces[0].After.Over) != 1 || e.Spaces[0].After.Over[0] != guid("private") {
		t.Errorf("spaces %v", e.Spaces)
	}
}
