package examine

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
)

func TestMailOverrulesAFailedCheck(t *testing.T) {
	type answers = []doctor.HostAnswer
	busy, dead := doctor.HostAnswer{Code: doctor.SmartHost, Temporary: true}, doctor.HostAnswer{Code: doctor.SmartHost}
	for name, c := range map[string]struct {
		answers   answers
		mailAfter time.Duration
		passes    bool
	}{
		"421 while mail flows":      {answers{busy}, -time.Minute, true},
		"421 on an idle relay":      {answers{busy}, -time.Hour, false},
		"421 beside a working host": {answers{busy, {}}, time.Second, false},
		"dead since the last mail":  {answers{dead}, -time.Second, false},
		"mail during the check":     {answers{dead}, time.Second, true},
		"dead beside a busy host":   {answers{dead, busy}, time.Second, false},
		"an expired secret":         {answers{{Code: doctor.SmartHostLogin}}, time.Second, false},
	} {
		try := smartHostTry{began: time.Now(), answers: c.answers}
		if got := try.overruled(try.began.Add(c.mailAfter).After); got[0].Code == "" != c.passes {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestMailDoesNotVouchForAnUntestedPassword(t *testing.T) {
	try := smartHostTry{answers: []doctor.HostAnswer{{Code: doctor.SmartHost, Temporary: true}}}
	hop := doctor.NextHop{Objects: []string{"SMTPConnector/internet"}, Hosts: try.overruled(func(time.Time) bool { return true })}
	found := doctor.JudgeNextHops([]doctor.NextHop{hop})
	if len(found) != 1 || found[0].Code != doctor.SmartHostLogin || found[0].Result != doctor.Skip {
		t.Errorf("want only a skipped authentication test, got %+v", found)
	}
}
