package examine

import (
	"slices"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/directory"
)

func (n *Node) busyClients() (found []doctor.Finding) {
	conf := n.Stages.Catalog.Config()
	for _, a := range n.Stages.Queues.Accounts() {
		var load doctor.ClientLoad
		for _, e := range conf.SMTPConnectors() {
			if !slices.Contains(a.Connectors, e.GUID) {
				continue
			}
			load.Connectors = append(load.Connectors, e.Name)
			if e.Spec.GetReserveQuota() {
				load.Reserving = append(load.Reserving, e.Name)
			}
		}
		loads := clientLoads(conf, load, a)
		load.OfMailbox = true
		for _, m := range a.Mailboxes {
			loads = append(loads, clientLoads(conf, load, m)...)
		}
		found = append(found, doctor.BusyClients(n.Host.Name, loads)...)
		if a.WaitingUnknown {
			found = append(found, doctor.Undecided(doctor.BusyClient, "The mail that waits for "+a.Name+" has not been counted yet."))
		}
	}
	return found
}

// clientLoads completes a load for each client of an account or a mailbox.
func clientLoads(conf *directory.Configuration, load doctor.ClientLoad, a schedule.AccountStatus) (loads []doctor.ClientLoad) {
	load.Account, load.MessagesPerDay, load.RecipientsPerDay = a.Name, a.MessagesPerDay.Limit, a.RecipientsPerDay.Limit
	for _, c := range a.Clients {
		load.Client, load.Filter = c.Identity.String(), c.Identity.Filter()
		load.Login, load.Address = c.Identity.Source()
		load.Device, _ = conf.DeviceAt(load.Address)
		load.Messages, load.Recipients = c.All.Messages, c.All.Recipients
		load.Reached, load.HeldUntil = c.Reached, mail.TimeOf(c.HeldUntil)
		load.Waiting, load.Needs = c.Waiting.Messages, c.Needs
		loads = append(loads, load)
	}
	return loads
}
