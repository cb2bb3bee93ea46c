package doctor

import (
	"cmp"
	"fmt"
	"time"
)

// Secret is a password or an OAuth secret whose end an administrator has noted.
type Secret struct {
	Object, User string
	// Field has the date. It is credentials.expires if it is empty.
	Field string
	// LastDay is the start, in UTC, of the day that the field names.
	LastDay time.Time
}

// Secrets judges the noted ends of secrets. The texts name the day and not the time that is left,
// so that a finding stays the same from day to day.
func Secrets(secrets []Secret, now time.Time) (found []Finding) {
	if len(secrets) == 0 {
		return []Finding{Skipped(SecretExpired, "No credentials have the field expires."), Skipped(SecretExpiring, "No credentials have the field expires.")}
	}
	for _, s := range secrets {
		field := cmp.Or(s.Field, "credentials.expires")
		f := Finding{Code: SecretExpiring, Result: Warn, Object: s.Object, Ends: s.LastDay,
			Cure: "Get a new secret, write it into the same file on each server that signs in, and set " + field + " to its end with `" +
				patchCommand(s.Object, field+"=YYYY-MM-DD") + "`. No restart is needed."}
		verb := "expires"
		switch {
		case !now.Before(s.LastDay.Add(day)):
			f.Code = SecretExpired
			f.Result = Fail
			verb = "expired"
		case s.LastDay.Sub(now) > warnOfApplication:
			continue
		}
		f.Text = fmt.Sprintf("The secret with which %s signs in %s on %s, as %s says.", s.User, verb, s.LastDay.Format(time.DateOnly), field)
		found = append(found, f)
	}
	return found
}
