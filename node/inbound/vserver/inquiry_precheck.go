package vserver

import "github.com/postroad/postroad/node/mail"

// precheckQuestion has all that the precheck reads of a transaction with one recipient.
type precheckQuestion struct {
	from, to          mail.Address
	account           string
	size              int64
	resolved, scanned bool
}

// remembering lets the dialogues of one inquiry share the answers of a precheck, which may have to
// search all recipients for a member of a distribution group.
func remembering(precheck func(*mail.Envelope, int64) Forecast) func(*mail.Envelope, int64) Forecast {
	if precheck == nil {
		return nil
	}
	answers := map[precheckQuestion]*mail.Outcome{}
	return func(e *mail.Envelope, size int64) Forecast {
		question := precheckQuestion{from: e.From, account: e.Account, size: size, resolved: e.Resolved, scanned: e.Scanned}
		return rememberingForecast{precheck(e, size), question, answers}
	}
}

// rememberingForecast is right only for a transaction with one recipient.
type rememberingForecast struct {
	Forecast
	question precheckQuestion
	answers  map[precheckQuestion]*mail.Outcome
}

func (f rememberingForecast) Recipient(to mail.Address) *mail.Outcome {
	f.question.to = to
	outcome, known := f.answers[f.question]
	if !known {
		outcome = f.Forecast.Recipient(to)
		f.answers[f.question] = outcome
	}
	return outcome
}
