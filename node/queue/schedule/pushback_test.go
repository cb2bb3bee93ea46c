package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestWhichRepliesSlowASiteDown(t *testing.T) {
	for text, want := range map[string]pushback{
		"421 4.7.28 Gmail has detected an unusual rate of unsolicited mail. - gsmtp": complaint,
		"450 4.7.28 Unusual rate": complaint,
		"451 4.7.500 Server busy. Please try again later from [192.0.2.1]. (S77714)": complaint,
		"451 4.7.650 The mail server [192.0.2.1] has been temporarily limited":       complaint,
		"421 4.7.0 [TSS04] Messages from 192.0.2.1 temporarily deferred":             complaint,
		"421 Service not available":                       complaint,
		"421 4.2.1 Closing":                               complaint,
		"432 4.3.2 Concurrent connections limit exceeded": complaint,
		"421 4.4.2 Message submission rate for this client has exceeded the configured limit": complaint,
		"454 Throttling failure: Maximum sending rate exceeded.":                              complaint,
		"454 Throttling failure: Daily message quota exceeded.":                               complaint,
		"450 4.2.1 Peak SMTP relay limit exceeded for customer. - gsmtp":                      complaint,
		"450 4.7.1 Error: too many recipients from 192.0.2.1":                                 complaint,
		"450 4.7.1 Client host rejected: cannot find your hostname":                           hint,
		"451 4.7.1 Service unavailable - try again later":                                     hint,
		"451 4.7.1 Greylisting in action, please come back later":                             noPushback,
		"421 4.7.0 Greylisted, too many attempts":                                             noPushback,
		"421 4.4.2 mx.example.com Error: timeout exceeded":                                    noPushback,
		"450 4.2.1 The user you are trying to contact is receiving mail too quickly. - gsmtp": noPushback,
		"450 4.2.1 Rate limit of this mailbox":                                                noPushback,
		"451 4.3.0 <throttle@example.com>: Temporary lookup failure":                          noPushback,
		"452 4.5.3 Too many recipients":                                                       noPushback,
		"451 4.3.0 Temporary lookup failure":                                                  noPushback,
		"550 5.7.28 Rate limit exceeded":                                                      noPushback,
	} {
		reply, _ := mail.ParseReply(text)
		if got := pushbackOf(&reply); got != want {
			t.Errorf("%s: %d, want %d", text, got, want)
		}
	}
}
