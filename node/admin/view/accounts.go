package view

import (
	"slices"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Allowances returns the limits of an account in the order of the columns of [ProviderLimits].
func Allowances(a *queuev1.ProviderAccount) []*queuev1.Allowance {
	return []*queuev1.Allowance{a.GetMessagesPerDay(), a.GetRecipientsPerDay(), a.GetMessagesPerMinute(), a.GetConnections()}
}

// ProviderLimits says how much of each limit of the accounts at providers is used.
func ProviderLimits(accounts []*queuev1.ProviderAccount) Table {
	t := NewTable("SENT WITH", "NODE", "MESSAGES IN 24 H", "RECIPIENTS IN 24 H", "MESSAGES IN A MINUTE", "CONNECTIONS")
	shared := false
	for i, a := range accounts {
		row := []string{a.GetName(), a.GetNode() + aside(a.GetGroup())}
		for _, l := range Allowances(a) {
			text := Thousands(l.GetUsed()) + ", no limit"
			if l.GetLimit() > 0 {
				text = Thousands(l.GetUsed()) + " of " + Thousands(l.GetLimit())
			}
			row = append(row, text)
		}
		t.Add(row...)
		shared = shared || i > 0 && accounts[i-1].GetName() == a.GetName()
	}
	if shared {
		t.Notes = append(t.Notes, "The nodes of a routing group count the 24 hours together. Each has its own share of the other two limits, "+
			"and a busy node also uses the messages a minute that the others leave.")
	}
	if slices.ContainsFunc(accounts, func(a *queuev1.ProviderAccount) bool { return a.GetGroup() != "" }) {
		t.Notes = append(t.Notes, "A row that names a routing group shows that group's part of the limits.")
	}
	return t
}
