package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// taskGroup is one card of the page Tasks.
type taskGroup struct {
	Title string
	Tasks []task
}

func taskGroups() []taskGroup {
	return []taskGroup{
		{"People and distribution groups", []task{
			{Path: "/tasks/person", Title: "Add a person", About: "Give somebody an address, a mailbox and a password.", fill: addPerson},
			{Path: "/tasks/alias", Title: "Add an alias", About: "Give a person or a distribution group an additional address, such as info@.", fill: addAlias, HelpDesk: true},
			{Path: "/tasks/remove-alias", Title: "Remove an alias", About: "Remove an additional address from a person or a distribution group.", fill: removeAlias, HelpDesk: true},
			{Path: "/tasks/group", Title: "Change a distribution group", About: "Add or remove members. An administrator can also create a distribution group.", fill: changeGroup, HelpDesk: true},
			{Path: "/tasks/outside-member", Title: "Add an outside member", About: "Send a distribution group's mail to an address elsewhere too.", fill: addOutsideMember, HelpDesk: true},
			{Path: "/tasks/leaver", Title: "Handle a leaver", About: "Lock the accounts of a person who has left, and end the memberships.", fill: handleLeaver, HelpDesk: true},
		}},
		{"Passwords and locks", []task{
			{Path: "/tasks/password", Title: "Set a password", About: "Replace a forgotten or stolen password for sending mail.", fill: setPassword, HelpDesk: true},
			{Path: "/tasks/lock", Title: "Lock an account", About: "Stop an account from sending, as after a theft of its password.", fill: lockAccount, HelpDesk: true},
			{Path: "/tasks/unlock", Title: "Unlock an account", About: "Let a locked account send mail again.", fill: unlockAccount, HelpDesk: true},
		}},
		{"Printers and applications", []task{
			{Path: "/tasks/device", Title: "Allow a device", About: "Let a printer or an application send mail without a password.", fill: allowDevice, HelpDesk: true},
			{Path: "/tasks/remove-device", Title: "Remove a device", About: "Stop a device from relaying.", fill: removeDevice, HelpDesk: true},
			{Path: "/tasks/application", Title: "Add an application", About: "Give an application an account, a key and the settings to paste.", fill: addApplication},
			{Path: "/tasks/api-key", Title: "Add an API key", About: "Give an application a key of its own for an account.", fill: addAPIKey},
			{Path: "/tasks/withdraw-api-key", Title: "Revoke an API key", About: "See when each key was last used, and revoke a key.", fill: withdrawAPIKey},
		}},
		{"Unwanted senders", []task{
			{Path: "/tasks/sender", Title: "Hold or block a sender", About: "Hold or refuse the mail of an address or a domain.", fill: stopSender},
			{Path: "/tasks/end-rule", Title: "End a hold or a block", About: "Let the mail of a sender pass again.", fill: endRule},
		}},
		{"Domains and routes", []task{
			{Path: "/tasks/domain", Title: "Add a domain", About: "Receive mail for another domain.", fill: addDomain},
			{Path: "/tasks/dns", Title: "See the DNS records of a domain", About: "Look up the MX, SPF, DMARC and DKIM records to publish.", ForAll: true},
			{Path: newConnectorAddress, Title: "Route a domain to a host", About: "Add an SMTP connector, such as one for a partner's domain."},
			{Path: "/tasks/cost", Title: "Change a cost", About: "Make mail prefer or avoid a connector.", fill: changeCost},
		}},
		{"Limits and ports", []task{
			{Path: link(settingsPath, "kind", directory.KindOrganization), Title: "Change the size limit", About: "Set the size of the largest message for all servers."},
			{Path: link("/configuration", "kind", directory.KindVirtualServer), Title: "Change a virtual server", About: "Set its ports, access, message limits and retries."},
		}},
		{"Alerts", []task{
			{Path: "/tasks/channel", Title: "Add a channel", About: "Get alerts by mail when something goes wrong.", fill: addChannel},
		}},
	}
}

func tasksSection() section {
	pages := []page{{pattern: "GET /tasks", load: func(*request) (*content, error) {
		return &content{title: "Tasks", template: "forms", data: taskGroups()}, nil
	}}, {pattern: "GET /tasks/dns", load: dnsPage}}
	pages = append(pages, task{Path: settingsPath, Title: "Settings", About: "An empty field has its default.", fill: changeSettings}.pages()...)
	for _, g := range taskGroups() {
		for _, t := range g.Tasks {
			if t.fill != nil { // the other tasks lead to pages that exist without them
				pages = append(pages, t.pages()...)
			}
		}
	}
	return section{Name: "Tasks", Path: "/tasks", Icon: "M4 20l1-4L16 5l3 3L8 19zM14 7l3 3", pages: pages}
}

// mayUse reports whether a role may open an address, as far as that belongs to a task.
func mayUse(role trust.Role, address string) bool {
	path, _, _ := strings.Cut(address, "?")
	for _, g := range taskGroups() {
		if i := slices.IndexFunc(g.Tasks, func(t task) bool { return t.Path == path || t.Path == address }); i >= 0 {
			return role.Includes(g.Tasks[i].role())
		}
	}
	return !strings.HasPrefix(path, "/tasks/") || role == trust.RoleAdmin
}

// usable leaves out the links to tasks that a role may not use.
func usable(role trust.Role, links []formLink) []formLink {
	return slices.DeleteFunc(links, func(l formLink) bool { return !mayUse(role, l.Address) })
}

// objectTasks returns the links to the forms that fit an object.
func objectTasks(o *directoryv1.Object, file *directoryv1.File) (links []formLink) {
	key := directory.KeyOf(o)
	add := func(fits bool, text, path, field, value string) {
		if fits {
			links = append(links, formLink{text, link(path, field, value)})
		}
	}
	free := !file.GetMounted()
	r := o.GetRecipient()
	account := o.GetAccount()
	add(free && r != nil, "Add an alias", "/tasks/alias", "recipient", key.Name)
	add(free && r.GetGroup() != nil, "Change the members", "/tasks/group", "group", key.Name)
	add(free && account != nil || r.GetMailbox() != nil, "Set a password", "/tasks/password", "account", key.Name)
	add(account != nil && !account.GetDisabled() || r.GetMailbox() != nil, "Lock the account", "/tasks/lock", "account", key.Name)
	add(account.GetDisabled(), "Unlock the account", "/tasks/unlock", "account", key.Name)
	add(account != nil, "Add an API key", "/tasks/api-key", "account", key.Name)
	add(len(account.GetApiKeys()) > 0, "See or revoke API keys", "/tasks/withdraw-api-key", "account", key.Name)
	add(free && o.GetDevice() != nil, "Change the device", "/tasks/device", "device", key.Name)
	add(free && stopsMail(o.GetMailRule()), "End this rule", "/tasks/end-rule", "rule", key.Name)
	add(free && o.GetRoutingGroupConnector() != nil, "Change the cost", "/tasks/cost", "connector", key.String())
	if spaces := addressSpaces(o); len(spaces) > 0 {
		add(free, "Change a cost", "/tasks/cost", "connector", costValue(key, spaces[0]))
	}
	domains := directory.DomainsOf([]*directoryv1.Object{o})
	if o.GetRecipientPolicy() != nil {
		add(true, "Add a domain", "/tasks/domain", "", "")
		add(len(domains) > 0, "See the DNS records", "/tasks/dns", "domain", cmp.Or(domains...))
	}
	if free && !holdsSecret(key.Kind) {
		links = append(links, formLink{"Change settings", settingsLink(key)})
	}
	return links
}
