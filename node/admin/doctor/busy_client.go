package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/store/directory"
)

// BusyClient is the code of the check for a program in a loop.
const BusyClient = "client-floods"

// longBacklog is how long the limits of an account may need for one client's waiting mail.
const longBacklog = time.Hour

var busyClientCheck = Check{Code: BusyClient, Area: Cluster, Limit: localLimit, Cheap: true, Urgent: true,
	Passed: "No client is using up the limits of an account at a provider.",
	Impact: Endangers, Title: "one client sends too much mail",
	Explanation: "One client has [reached its share](../providers.md#sending-limits) of a daily limit " +
		"at a provider, or the limits need more than an hour for its queued mail. The usual cause is a program in a loop. The finding " +
		"names the client by its Device, address or Account. Its first command blocks the client, and its second deletes only the mail " +
		"behind the limit, on all nodes. For the limit of one Microsoft Graph mailbox, the second command only lists the client's mail. The check itself holds no mail. " +
		"This warning raises an alert as quickly as a failure does."}

// ClientLoad is one client's use of an account at a provider.
type ClientLoad struct {
	// Client is the client in words, and Filter selects its messages.
	Client, Filter string
	// Login is the account with which the client authenticates. A client without one may have an Address, and a Device at that address.
	Login   string
	Address netip.Addr
	Device  directory.Device
	// Account is the account at the provider.
	Account string
	// OfMailbox says that Account is one sending mailbox, and that the figures have only its mail.
	OfMailbox bool
	// Connectors send with the account, and Reserving are those of them that have reserveQuota.
	Connectors, Reserving []string
	// Messages and Recipients were sent in the last 24 hours. A limit of 0 means none.
	Messages, MessagesPerDay, Recipients, RecipientsPerDay int
	// Reached says that the client has reached its share. HeldUntil is zero unless the reserve holds its mail.
	Reached   bool
	HeldUntil time.Time
	// Waiting counts its messages on the node, and Needs is the least time that the limits need for them.
	Waiting int
	Needs   time.Duration
}

// ClientObject is the object of a finding about a client.
func ClientObject(client string) string { return "client " + client }

// BusyClients names the clients that use up the limits of an account.
func BusyClients(node string, loads []ClientLoad) (found []Finding) {
	for _, c := range loads {
		if !c.Reached && c.Needs <= longBacklog {
			continue
		}
		f := Finding{Code: BusyClient, Result: Warn, Object: ClientObject(c.Client), Text: c.text(node)}
		f.Fault = f.Object + " at " + c.Account
		c.advise(&f)
		switch {
		case !c.Reached:
		case len(c.Reserving) > 0:
			f.Cure += " If this client may use the whole quota, "
			f.InPod = &Variant{Cure: f.Cure + setReserveInValues(c.Reserving, false) + ".", Paste: f.Paste}
			f.Cure += "switch the reserve off with " + setReserve(c.Reserving, false) + "."
		case len(c.Connectors) > 0:
			f.Cure += " To keep a tenth of the quota for other clients, "
			f.InPod = &Variant{Cure: f.Cure + setReserveInValues(c.Connectors[:1], true) + ".", Paste: f.Paste}
			f.Cure += "run " + setReserve(c.Connectors[:1], true) + "."
		}
		found = append(found, f)
	}
	return found
}

// advise adds the fix for a flood. It is the same on all nodes, because each may have a part of the mail.
func (c ClientLoad) advise(f *Finding) {
	f.Cure = "If a program is in a loop, stop it."
	// A login is the client's own text. With a line break in it, a part of the name would look like a command.
	if len(c.Connectors) == 0 || strings.ContainsFunc(c.Login, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return
	}
	afterwards := " Mail that you keep is sent as the limit allows."
	if name := c.nameToBlock(); name != "" {
		unblock := "`postroadctl device unblock` with the same name"
		if shellWord(name) == name && name[0] != '-' {
			unblock = "`postroadctl device unblock " + name + "`"
		}
		f.Cure = "If a program is in a loop, block the client on all nodes."
		afterwards = " When the program is fixed, review the rest with `postroadctl queue messages --filter 'hold = block'`, and end the block with " + unblock + "." + afterwards
		f.Paste = c.blockCommand(name) + "\n"
	}
	flood := c.floodFilter()
	if c.OfMailbox { // No filter selects by mailbox, which the header decides.
		f.Cure += " Then list this client's queued mail, which includes its mail from other mailboxes. " +
			"Narrow the filter to the unwanted mail before you use it with `message delete`." + afterwards
		f.Paste += "postroadctl queue messages --filter " + shellWord(flood)
		return
	}
	f.Cure += " Then delete this client's mail that waits for the limit, on all nodes and without bounces. " +
		"The filter spares mail that was already tried, is for another connector or is held for another reason." + afterwards
	// With --all-nodes, the command also reaches all nodes from a script or at root's socket.
	f.Paste += "postroadctl message delete --all-nodes --no-ndr --reason flood --filter " + shellWord(flood)
	f.Remedy = &Remedy{Kind: ShowMessages, Filter: flood}
}

// nameToBlock returns "" for a client that cannot be blocked. A device that stands for a network has other hosts, which may go on sending.
func (c ClientLoad) nameToBlock() string {
	isNetwork := func(r directory.ClientRange) bool { return r.First != r.Last }
	_, err := directory.ReadClient(strings.Trim(c.Login, "[] "))
	switch {
	case c.Login != "" && err == nil: // `device block` would take this login for a network too.
		return ""
	case !c.Address.IsValid():
		return c.Login
	case c.Device.Name == "" || slices.ContainsFunc(directory.DeviceRanges(c.Device.Spec), isNetwork):
		return c.Address.String()
	}
	return c.Device.Name
}

func (c ClientLoad) blockCommand(name string) string {
	flags := "--reason flood"
	if c.Login != "" {
		flags += " --account"
	}
	return syntax.CommandOn("postroadctl device block", name, flags)
}

// floodFilter selects the client's mail that the account's limits hold back, before and after the client is blocked.
//
// Deferred mail is recognised by its attempts, because one deferred message can put a whole queue into the state retry.
func (c ClientLoad) floodFilter() string {
	var connectors []string
	for _, name := range c.Connectors {
		connectors = append(connectors, fmt.Sprintf("connector = %q", name))
	}
	const notHeld = "state != scheduled and state != remote and (hold = block or hold = none and state != frozen)"
	return fmt.Sprintf("%s and (%s) and attempts = 0 and %s", c.Filter, strings.Join(connectors, " or "), notHeld)
}

// name is the client within a sentence.
func (c ClientLoad) name() string {
	if c.Device.Name == "" {
		return c.Client
	}
	return "the device " + c.Device.Name + " (" + c.Client + ")"
}

func (c ClientLoad) text(node string) string {
	var sentences []string
	scope := ""
	if c.OfMailbox {
		scope = " for this mailbox"
	}
	if c.Reached {
		used, limit, unit := c.Messages, c.MessagesPerDay, "messages"
		if limit == 0 || int64(c.Recipients)*int64(limit) > int64(used)*int64(c.RecipientsPerDay) && c.RecipientsPerDay > 0 {
			used, limit, unit = c.Recipients, c.RecipientsPerDay, "recipients"
		}
		sentences = append(sentences, fmt.Sprintf("Mail from %s has used %d of the %d %s that %s allows in 24 hours.", c.name(), used, limit, unit, c.Account))
	}
	waits := syntax.CountOf(int64(c.Waiting), "message", "messages")
	if c.Needs > longBacklog {
		sentences = append(sentences, fmt.Sprintf("The queues of %s hold %s from %s, for which the limits of %s need at least %s.",
			node, waits, c.name(), c.Account, syntax.RoundAge(c.Needs.Milliseconds())))
	} else if c.Waiting > 0 {
		sentences = append(sentences, fmt.Sprintf("The queues of %s hold %s of this client%s.", node, waits, scope))
	}
	if !c.HeldUntil.IsZero() {
		sentences = append(sentences,
			"The rest of the quota is kept for other clients, so this client's mail"+scope+" is deferred until "+date(c.HeldUntil)+".")
	} else if c.Reached && len(c.Reserving) == 0 {
		sentences = append(sentences, "When the quota is used up, the mail of all clients"+scope+" is deferred.")
	}
	return strings.Join(sentences, " ")
}

func setReserveInValues(connectors []string, on bool) string {
	return setInValues("the SMTPConnector "+strings.Join(connectors, " and "), "reserveQuota", fmt.Sprint(on))
}

func setReserve(connectors []string, on bool) string {
	var commands []string
	for _, name := range connectors {
		commands = append(commands, "`"+directory.PatchCommand(directory.Key{Kind: directory.KindSMTPConnector, Name: name}, fmt.Sprint("reserveQuota=", on))+"`")
	}
	return strings.Join(commands, " and ")
}
