package schedule

// Allowance is a limit, and how much of it is used. A limit of 0 means none.
type Allowance struct{ Limit, Used int }

// AccountStatus has the limits of an account as they hold for this server now.
type AccountStatus struct {
	Name string
	// Divided says that other routing groups have parts of the account's limits.
	Divided bool
	// The first two are this server's share, and the daily limits are those of its routing group.
	Connections, MessagesPerMinute, MessagesPerDay, RecipientsPerDay Allowance
}

// Accounts returns the same counts by which the scheduler admits mail.
func (p *policies) Accounts(now int64) (all []AccountStatus) {
	for _, st := range p.accounts {
		a := st.account
		lastDay := a.counts.used(&a.Account, now-day)
		all = append(all, AccountStatus{
			Name: a.Name, Divided: len(a.OtherGroups) > 0,
			Connections:       Allowance{a.share(a.Connections), st.limit.open},
			MessagesPerMinute: Allowance{a.share(a.MessagesPerMinute), a.minute.since(now - minute).plus(a.flying).Messages},
			MessagesPerDay:    Allowance{a.MessagesPerDay, lastDay.Messages},
			RecipientsPerDay:  Allowance{a.RecipientsPerDay, lastDay.Recipients},
		})
	}
	return all
}
