package view

import (
	"cmp"
	"slices"
	"time"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// ClientsOf adds up each client's use of the account with that name over all nodes. The busiest client is first.
func ClientsOf(account string, accounts []*queuev1.ProviderAccount) (all []*queuev1.ClientUse) {
	sums := map[string]*queuev1.ClientUse{}
	for _, a := range accounts {
		if a.GetName() != account {
			continue
		}
		for _, c := range a.GetClients() {
			sum := sums[c.GetName()]
			if sum == nil {
				sum = &queuev1.ClientUse{Name: c.GetName(), Filter: c.GetFilter()}
				sums[c.GetName()] = sum
				all = append(all, sum)
			}
			sum.Messages += c.GetMessages()
			sum.Recipients += c.GetRecipients()
			sum.Waiting += c.GetWaiting()
			sum.ShareReached = sum.ShareReached || c.GetShareReached()
			sum.HeldUntilUnixMs = max(sum.HeldUntilUnixMs, c.GetHeldUntilUnixMs())
		}
	}
	slices.SortStableFunc(all, func(a, b *queuev1.ClientUse) int {
		return cmp.Or(cmp.Compare(b.GetMessages(), a.GetMessages()), cmp.Compare(b.GetWaiting(), a.GetWaiting()))
	})
	return all
}

// ProviderClients says which clients have used the accounts at providers. The accounts are sorted by name.
func ProviderClients(accounts []*queuev1.ProviderAccount, now time.Time) Table {
	const mostClients = 10
	t := NewTable("CLIENT", "SENT WITH", "MESSAGES IN 24 H", "RECIPIENTS IN 24 H", "WAITING", "SHARE")
	for i, a := range accounts {
		if a.GetWaitingUnknown() {
			t.Notes = append(t.Notes, "The mail that waits on "+a.GetNode()+" for "+a.GetName()+" has not been counted yet.")
		}
		if i > 0 && accounts[i-1].GetName() == a.GetName() {
			continue
		}
		clients := ClientsOf(a.GetName(), accounts)
		if len(clients) > mostClients {
			clients = clients[:mostClients]
			t.Notes = append(t.Notes, "The table has only the ten busiest clients of "+a.GetName()+". The option -o json shows more.")
		}
		for _, c := range clients {
			share := "-"
			if c.GetHeldUntilUnixMs() != 0 {
				share = "reached, room " + When(c.GetHeldUntilUnixMs(), now)
			} else if c.GetShareReached() {
				share = "reached"
			}
			t.Add(c.GetName(), a.GetName(), Thousands(c.GetMessages()), Thousands(c.GetRecipients()), Thousands(c.GetWaiting()), share)
		}
	}
	return t
}
