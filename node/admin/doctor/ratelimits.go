package doctor

import (
	"fmt"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Codes of the checks of rate limits.
const (
	RateLimit    = "rate-limit"
	RateLimitGap = "rate-limit-gap"
)

// Offender is a client or an account that has exceeded a rate limit.
type Offender struct {
	VirtualServer string
	// Per is "client" or "account", and Name says which one.
	Per, Name string
	// Limit is the limit in words.
	Limit        string
	Held, DryRun bool
}

// JudgeOffenders judges the check RateLimit.
func JudgeOffenders(all []Offender) (found []Finding) {
	for _, o := range all {
		object := directory.KindVirtualServer + "/" + o.VirtualServer
		f := Finding{Code: RateLimit, Result: Warn, Object: object, Paste: "postroadctl top limits " + o.Per + "s --once"}
		effect, stop := "so its mail is deferred", "stop the client"
		if o.Per == "account" {
			stop = "change the account's password"
		}
		if o.Held {
			effect = "so its mail is frozen until you release or delete it"
			f.Paste = "postroadctl queue messages --filter " + shellWord(fmt.Sprintf("hold = quarantine and %s = %q", o.Per, o.Name))
		} else if o.DryRun {
			effect = "but its mail passes, because the limit is a dry run"
		}
		f.Text = fmt.Sprintf("The %s %s has exceeded the rate limit of %s, %s.", o.Per, o.Name, o.Limit, effect)
		f.Cure = fmt.Sprintf("If the mail is unwanted, %s. Otherwise raise the limit in rateLimits of %s, or list the %s in except.", stop, object, o.Per)
		found = append(found, f)
	}
	return Shortened(found)
}

// JudgeRateLimitGaps finds the virtual servers at which an account can avoid the rate limit that
// another one of the same server has.
func JudgeRateLimitGaps(running []directory.VirtualServer) (found []Finding) {
	limitsAccounts := func(v directory.VirtualServer) bool {
		return slices.ContainsFunc(v.Spec.GetRateLimits(), func(l *directoryv1.RateLimit) bool {
			return l.GetPer() == directoryv1.RateLimitKey_RATE_LIMIT_KEY_ACCOUNT && !l.GetDryRun()
		})
	}
	limited := slices.IndexFunc(running, limitsAccounts)
	if limited < 0 {
		return []Finding{Skipped(RateLimitGap, "No virtual server of the node has a rate limit for accounts.")}
	}
	for _, v := range running {
		if !limitsAccounts(v) && directory.OffersSignIn(v.Spec) {
			object := directory.KindVirtualServer + "/" + v.Name
			found = append(found, Finding{Code: RateLimitGap, Result: Warn, Object: object,
				Text: fmt.Sprintf("Users can sign in here and send without the rate limit that VirtualServer/%s has for accounts.", running[limited].Name),
				Cure: "Give " + object + " the same rateLimits, or set authentication.noBasic if nobody needs to sign in there."})
		}
	}
	return found
}
