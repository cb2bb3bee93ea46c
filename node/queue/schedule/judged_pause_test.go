package schedule

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestWhichIntervalsDelayTrials(t *testing.T) {
	usual := mail.HopOptions{GlitchWait: time.Minute}
	chosen := mail.HopOptions{GlitchWait: 30 * time.Second, GlitchChosen: true}
	for name, c := range map[string]struct {
		hop       mail.Hop
		intervals bool // the virtual server has retry intervals of its own
		want      time.Duration
	}{
		"a smart host":                     {mail.Hop{Kind: mail.HopSmartHost, Options: usual}, false, 0},
		"a smart host, retry intervals":    {mail.Hop{Kind: mail.HopSmartHost, Options: usual}, true, time.Minute},
		"a smart host, its glitchInterval": {mail.Hop{Kind: mail.HopSmartHost, Options: chosen}, false, 30 * time.Second},
		"a node":                           {mail.Hop{Kind: mail.HopNode, Options: usual}, false, 0},
		"a node, retry intervals":          {mail.Hop{Kind: mail.HopNode, Options: usual}, true, 0},
		"a node, its glitchInterval":       {mail.Hop{Kind: mail.HopNode, Options: chosen}, true, 30 * time.Second},
	} {
		by := &sender{Terms: Terms{Retry: DefaultRetryPolicy()}}
		by.Retry.Early = !c.intervals
		var j judged
		j.setPause(&link{hop: c.hop, by: by})
		if j.LeastPause != c.want.Milliseconds() {
			t.Errorf("%s: trials are at least %d ms apart, want %v", name, j.LeastPause, c.want)
		}
	}
}
