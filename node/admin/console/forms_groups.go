package console

import (
	"cmp"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// moreSettings is the title of a fold that has no other.
const moreSettings = "More settings"

// settingGroup is one card of the form for an object's settings.
type settingGroup struct {
	title  string
	common []commonSetting
	folds  []settingFold
	// links lead to the settings that people look for in this group, but that belong to other objects.
	links []formLink
}

// commonSetting is shown at once. Its help replaces the schema's, where that is written for YAML.
type commonSetting struct{ path, label, example, help string }

// settingFold names fields and whole blocks, separated by spaces. The most specific name decides a field's fold.
type settingFold struct{ title, paths string }

// settingGroups follows the tabs of IIS and Exchange. It only arranges the schema's fields: one that it does not
// name appears with its block, or else under "More settings" in the first group.
func settingGroups(kind string) []settingGroup {
	switch kind {
	case directory.KindVirtualServer:
		return virtualServerGroups()
	case directory.KindSMTPConnector:
		return connectorGroups()
	case directory.KindOrganization:
		return organizationGroups()
	}
	return nil
}

func virtualServerGroups() []settingGroup {
	return []settingGroup{{
		title: "General",
		common: []commonSetting{
			{path: "bindings", label: "IP addresses and ports"},
			{path: "fqdn", label: "Host name"},
			{path: "limits.maxConnections", label: "Connection limit"},
			{path: "protocolLog.enabled", label: "Log SMTP commands"},
		},
		folds: []settingFold{{"Connection limits and timeouts", "limits"}, {"Logging", "protocolLog"}, {"SMTP protocol", "protocol"}},
	}, {
		title: "Access",
		common: []commonSetting{
			{path: "relay.networks", label: "Clients that may relay"},
			{path: "authentication.required", label: "Require authentication"},
			{path: "tls.required", label: "Require TLS"},
		},
		folds: []settingFold{
			{"Authentication", "authentication limits.maxAuthFailures limits.maxAuthFailuresPerAddress limits.authFailureWindow limits.authFailureDelay"},
			{"TLS and certificates", "tls"},
			{"Connection control and relay", "clients connectionControl relay rateLimits"},
			{"Senders and recipients", "senderPolicy recipientFilter verifyRecipients"},
			{"Spam checks and filters", "senderAuthentication blockLists checks filtering milters milterDaemonName reverseLookup"},
			{"Old devices", "oldDevices"},
		},
		links: []formLink{{"Allow a single printer or application", "/tasks/device"}},
	}, {
		title: "Messages",
		common: []commonSetting{
			{path: "limits.maxMessageSize", label: "Message size limit"},
			{path: "limits.maxRecipients", label: "Recipients per message"},
			{path: "ndrCopyTo", label: "Send a copy of bounces (NDRs) to", help: "This address gets a copy of each bounce of mail that arrived here. Default: nobody."},
		},
		folds: []settingFold{
			{"Other message limits", "limits.maxSessionSize limits.maxMessagesPerConnection limits.maxHeaderSize limits.maxHeaderLines limits.maxRecipientDomains"},
			{"Undeliverable mail", "badmailDirectory unresolvedHost"},
			{"Addresses and display names", "completeAddresses displayNames"},
		},
	}, {
		title: "Delivery",
		common: []commonSetting{
			{path: "retry.delayNotice", label: "Send a delay notice after"},
			{path: "retry.expiration", label: "Bounce queued mail after"},
		},
		folds: []settingFold{
			{"Retry intervals", "retry"},
			{"Routing", "smartHost connectorsOnly defaultSender hopCount"},
			{"Outbound connections and security", "outbound"},
			{"Second copy of queued mail", "secondCopy"},
		},
		// The field smartHost is folded, because it has no effect beside the connector that init makes.
		links: []formLink{
			{"Find the smart host in its SMTP connector (if that has credentials, change the host with postroadctl patch)",
				link("/configuration", "kind", directory.KindSMTPConnector)},
			{"Route a domain to a host", newConnectorAddress},
		},
	}}
}

func connectorGroups() []settingGroup {
	return []settingGroup{{
		title: "General",
		common: []commonSetting{
			{path: "addressSpaces", label: "Recipient domains", example: "partner.example",
				help: "Write one domain on each line. *.example.com stands for its subdomains, and * for all mail. " +
					"A domain can have its own cost, as in example.com;10."},
			{path: "smartHosts", label: "Send to these hosts", example: "[mail.partner.example]",
				help: "Write one host name or IP address on each line, with :PORT if the port is not 25. A name without brackets or a port " +
					"is looked up as an MX record. Default: the host of the preset, or else the recipient's MX hosts."},
			{path: "tls", label: "TLS", help: "The default is the setting of the virtual server, which is usually opportunistic. With a preset it is verified."},
			{path: "routingGroup", label: "Sending site", help: "The routing group whose servers send this mail."},
		},
		folds: []settingFold{
			{"Provider and authentication", "preset tenantDomain region credentials"},
			{"TLS and certificates", "implicitTls certificateNames clientCertificate"},
			{"Sending servers", "localBridgeheads bridgeheadWeights bridgeheadVirtualServers scope connectedGroups"},
		},
	}, {
		title: "Access",
		folds: []settingFold{{"Senders", "senders senderPolicy restrictions.acceptFrom restrictions.rejectFrom"}, {"Relay", "allowRelay forceOpenRelay"}},
	}, {
		title:  "Messages",
		common: []commonSetting{{path: "restrictions.maxMessageSize", label: "Message size limit"}},
		folds:  []settingFold{{"Restrictions and filters", "restrictions milters"}, {"Rate limits and quota", "limits reserveQuota bandwidth"}},
	}, {
		title: "Delivery",
		folds: []settingFold{
			{"Failover and load balancing", "onLinkDown fallback detection smartHostOrder smartHostWeights spread weight"},
			{"Schedule", "schedule oversizeSchedule oversizeThreshold"},
			{"Mail on request (ETRN, ATRN)", "remoteTriggered triggerAccounts etrnNetworks dequeue"},
		},
	}}
}

func organizationGroups() []settingGroup {
	return []settingGroup{{
		title:  "General",
		common: []commonSetting{{path: "postmaster", label: "Postmaster"}},
	}, {
		title:  "Messages",
		common: []commonSetting{{path: "maxMessageSize", label: "Message size limit"}, {path: "maxRecipients", label: "Recipients per message"}},
		folds:  []settingFold{{"Bounces and failed mail", "reports returnHeadersOnly failedMail"}},
	}}
}

// setting is a field of an object with its input.
type setting struct {
	document.EditableField
	input field
	rank  [3]int // of the group, of the fold, and among the common settings
}

// arrange returns the settings of an object in the order of its form.
func arrange(o *directoryv1.Object) (all []setting) {
	groups := settingGroups(directory.KindOf(o))
	presets := presetNotes(o)
	for _, e := range editableFields(o) {
		if presets[e.Path] != "" {
			e.Default = ""
		}
		s := setting{EditableField: e, input: settingField(e)}
		s.input.Preset = presets[e.Path]
		if groups == nil {
			s.input.Folded = e.Value == ""
		} else {
			s.place(groups)
		}
		all = append(all, s)
	}
	slices.SortStableFunc(all, func(a, b setting) int { return slices.Compare(a.rank[:], b.rank[:]) })
	return all
}

func (s *setting) place(groups []settingGroup) {
	group, fold, title, longest := 0, len(groups[0].folds), "", 0
	for i, g := range groups {
		if n := slices.IndexFunc(g.common, func(c commonSetting) bool { return c.path == s.Path }); n >= 0 {
			c := g.common[n]
			s.input.Label = c.label
			s.input.Example = c.example
			s.input.Help = cmp.Or(c.help, s.input.Help)
			s.input.group = &groups[i]
			s.rank = [3]int{i, -1, n}
			return
		}
		for n, candidate := range g.folds {
			for path := range strings.FieldsSeq(candidate.paths) {
				if len(path) > longest && strings.HasPrefix(s.Path+".", path+".") {
					group, fold, title, longest = i, n, candidate.title, len(path)
				}
			}
		}
	}
	s.input.group = &groups[group]
	s.input.fold = title
	s.input.Folded = true
	s.input.Required = false // a browser cannot point to an input in a closed fold, so the node checks it
	s.rank = [3]int{group, fold}
}

// fieldGroup is the data of one card of a form.
type fieldGroup struct {
	Title  string
	Fields []*field
	Folds  []*fieldFold
	Links  []formLink
}

type fieldFold struct {
	Title  string
	Fields []*field
}

// Groups divides the fields into cards. The first has no title, and holds the fields without a group.
func (f *form) Groups() []*fieldGroup {
	groups := []*fieldGroup{{}}
	for _, fd := range f.Fields {
		g := groups[0]
		if fd.group != nil {
			if groups[len(groups)-1].Title != fd.group.title {
				groups = append(groups, &fieldGroup{Title: fd.group.title, Links: fd.group.links})
			}
			g = groups[len(groups)-1]
		}
		if !fd.Folded {
			g.Fields = append(g.Fields, fd)
			continue
		}
		title := cmp.Or(fd.fold, moreSettings)
		if len(g.Folds) == 0 || g.Folds[len(g.Folds)-1].Title != title {
			g.Folds = append(g.Folds, &fieldFold{Title: title})
		}
		last := g.Folds[len(g.Folds)-1]
		last.Fields = append(last.Fields, fd)
	}
	return groups
}

// Open reports whether the fold holds a problem, or a value that the person has changed.
func (d *fieldFold) Open() bool {
	return slices.ContainsFunc(d.Fields, func(fd *field) bool { return fd.Problem != "" || fd.Value != fd.Was })
}

// Set names the object's fields in the fold that have a value.
func (d *fieldFold) Set() string {
	var paths []string
	for _, fd := range d.Fields {
		if fd.Generated && (fd.Value != "" || fd.Fixed) {
			paths = append(paths, fd.Path)
		}
	}
	if len(paths) == 0 {
		return ""
	}
	return someOf(paths)
}
