package examine

import (
	"slices"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
)

func (n *Node) busyClients() (found []doctor.Finding) {
	for _, a := range n.Stages.Queues.Accounts() {
		load := doctor.ClientLoad{Account: a.Name, MessagesPerDay: a.MessagesPerDay.Limit, RecipientsPerDay: a.RecipientsPerDay.Limit}
		for _, e := range n.Stages.Catalog.Config().SMTPConnectors() {
			if !slices.Contains(a.Connectors, e.GUID) {
				continue
			}
			load.Connectors = append(load.Connectors, e.Name)
			if e.Spec.GetReserveQuota() {
				load.Reserving = append(load.Reserving, e.Name)
			}
		}
		var loads []doctor.ClientLoad
		for _, c := range a.Clients {
			load.Client, load.Filter = c.Identity.String(), c.Identity.Filter()
			load.Messages, load.Recipients = c.All.Messages, c.All.Recipients
			load.Reached, load.HeldUntil = c.Reached, mail.TimeOf(c.HeldUntil)
			load.Waiting, load.Needs = c.Waiting.Messages, c.Needs
			loads = append(loads, load)
		}
		found = append(found, doctor.BusyClients(n.Host.Name, loads)...)
		if a.WaitingUnknown {
			found = append(found, doctor.Undecided(doctor.BusyClient, "The mail that waits for "+a.Name+" has not been counted yet."))
		}
	}
	return found
}
