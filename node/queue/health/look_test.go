package health

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

var (
	scanner  = mail.Address{Local: "scanner", Domain: "example.test"}
	customer = mail.Address{Local: "customer", Domain: "partner.test"}
)

// lookAt makes the closer look that is due next, and returns when it has ended.
func lookAt(t *testing.T, j *Judge, fault *Fault) (now int64) {
	t.Helper()
	now = j.Next()
	if _, wanted := j.Tick(Traffic{}, now); !wanted {
		t.Fatal("no closer look is due")
	}
	j.Tried(fault, mail.Line{}, now+100)
	return now + 100
}

// On a busy link a fault always begins just after a message has passed.
func TestAFailedLookEarnsNoTrust(t *testing.T) {
	const began = 100 * minute
	fault := &Fault{Verdict: Verdict{mail.Deferring, "451 4.3.0 Trouble"}}
	var j Judge
	j.Took(scanner, customer, began, began)
	j.Deferred(Deferral{From: scanner, To: customer, Reason: fault.Reason}, began+100)
	lookAt(t, &j, fault)
	if now := lookAt(t, &j, fault); j.Verdict() != fault.Verdict || now-began > 3*second {
		t.Errorf("after %d ms the verdict is %+v", now-began, j.Verdict())
	}
}

// A bridgehead that has sent no mail yet has no addresses to offer, so its look after a warning cannot find a host that defers.
func TestALookAfterAWarningEarnsNoTrust(t *testing.T) {
	fault := &Fault{Verdict: Verdict{mail.Deferring, "451 4.3.0 Trouble"}}
	var j Judge
	j.Warned(mail.Refusing, 100*minute)
	now := lookAt(t, &j, nil)
	j.Deferred(Deferral{From: scanner, To: customer, Reason: fault.Reason}, now)
	lookAt(t, &j, fault)
	lookAt(t, &j, fault)
	if j.Verdict() != fault.Verdict {
		t.Errorf("the verdict is %+v", j.Verdict())
	}
}
