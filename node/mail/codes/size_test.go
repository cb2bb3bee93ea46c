package codes

import "testing"

func TestASizeRefusalIsNoMailboxProblem(t *testing.T) {
	for reply, want := range map[string]string{
		"554 5.2.270 Message size exceeds maximum size limit.":                                                          "5.3.4",
		"554 5.2.0 STOREDRV.Submission.Exception:MessageSubmissionExceededException.MapiExceptionMaxSubmissionExceeded": "5.3.4",
		"552 5.2.3 too large": "5.2.3",
		"554 5.2.0 other":     "4.2.0",
	} {
		s, _ := StatusIn(reply)
		if c, _ := FindFor(s, reply); c.Status.String() != want {
			t.Errorf("%s has the words of %s, want those of %s", reply, c.Status, want)
		}
	}
}
