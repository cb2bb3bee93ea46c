package directory

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file knows the lists that stand for a default while they are empty. A first entry takes that default
// away, and the removal of the last entry brings it back. A test makes each new list declare whether it is one.

// Stock returns the stored objects of a kind, or the one with a name. A missing object is no error.
type Stock func(kind, name string) ([]*Object, error)

// ErrNoEntries says that no list of entries means the same as a default, such as "all clients".
var ErrNoEntries = errors.New("the default cannot be written as a list")

// ListDefault is the meaning of an empty list.
type ListDefault struct {
	// Means completes the sentence "An empty list stands for ...".
	Means string
	// None is the change that does what an empty list seems to do. Except is the list that makes exceptions
	// from the default. Either may be empty.
	None, Except string

	widens   bool                                   // the default allows more than entries do
	harmless bool                                   // the default neither widens access nor changes a route
	applies  func(*Object) bool                     // nil: to every object
	entries  func(*Object, Stock) ([]string, error) // nil: see [ErrNoEntries]
}

// DefaultOf returns what a list of an object stands for while it is empty. ok is false if it then stands for nothing.
func DefaultOf(o *Object, list protoreflect.FieldDescriptor) (d ListDefault, ok bool) {
	d, ok = listDefaults()[schemaName(list)]
	return d, ok && (d.applies == nil || d.applies(o))
}

// schemaName names a field as "Message.field".
func schemaName(fd protoreflect.FieldDescriptor) string {
	return string(fd.Parent().Name()) + "." + fd.JSONName()
}

// Entries returns the entries, as a file has them, that mean the same as the default does now. The list
// must be empty in the object.
func (d ListDefault) Entries(o *Object, stock Stock) ([]string, error) {
	if d.entries == nil {
		return nil, ErrNoEntries
	}
	return d.entries(o, stock)
}

func listDefaults() map[string]ListDefault {
	const stop = "state=stopped"
	answers := ListDefault{Means: "every answer in 127.0.0.0/8 except the error codes in 127.255.255.0/24"}
	senders := ListDefault{Means: "all senders", Except: "restrictions.rejectFrom", widens: true}
	bridgeheads := ListDefault{Means: "all servers of the routing group", None: "disabled=true", entries: sendingServers}
	relayClients := ListDefault{Means: "all clients of the virtual server", applies: func(o *Object) bool { return RelaysForClients(o.GetVirtualServer()) }}
	relayNetworks := relayClients
	relayNetworks.entries = clientsAsNetworks
	return map[string]ListDefault{
		"VirtualServer.bindings": {Means: "port 25, or the port of the preset, on all addresses of the host", None: stop,
			entries: func(o *Object, _ Stock) ([]string, error) { return Bindings(o.GetVirtualServer()), nil }},
		// The review of a change works out the effect of the next three lists, so they need no warning of their own.
		"VirtualServer.clients": {Means: "all clients", None: stop, Except: "connectionControl.networks"},
		"RelayPolicy.networks":  relayNetworks,
		"RelayPolicy.domains":   relayClients,

		"RateLimit.only":       {Means: "all clients and accounts", Except: "except of the rate limit"},
		"FilterUse.filters":    {Means: "all message filters", None: "filtering={disabled: true}", entries: allOf(KindMessageFilter)},
		"BlockList.codes":      answers,
		"Check.answers":        answers,
		"WeightedList.answers": answers,
		"ProtocolLog.fields":   {Means: "the default columns", harmless: true, entries: fixed(DefaultLogFields()...)},
		"ACME.names":           {Means: "the fqdn of the virtual server", harmless: true, entries: ownHostName},
		"DNSUpdate.resolvers":  {Means: "the resolvers with which the server sends mail", harmless: true},

		"Outbound.dnsServers":      {Means: "the name servers of the system"},
		"Outbound.sourceAddresses": {Means: "the addresses that the system chooses, for IPv4 and IPv6"},
		"SecondCopy.keptIn":        {Means: "the setting of the Organization, or else each server's own routing group", entries: keepingGroups},

		"Device.virtualServers": {Means: "all virtual servers with the preset relay or with relay.only", widens: true, entries: servingDevice},
		"Account.sendAs": {Means: "the account's own addresses, or for any address with senderPolicy.anyAddress",
			widens: true, entries: ownSenders},

		"Restrictions.priorities":          {Means: "all priorities", None: "disabled=true", entries: fixed(priorities()...)},
		"Restrictions.acceptFrom":          senders,
		"RecipientRestrictions.acceptFrom": senders,
		"SMTPConnector.senders":            senders,

		"RoutingGroupConnector.localBridgeheads":  bridgeheads,
		"SMTPConnector.localBridgeheads":          bridgeheads,
		"ForeignConnector.localBridgeheads":       bridgeheads,
		"RoutingGroupConnector.remoteBridgeheads": {Means: "all servers of the target group", None: "disabled=true", entries: receivingServers},

		"SMTPConnector.smartHosts": {Means: "the smart host of the preset, or else the MX hosts of each recipient", None: "disabled=true",
			entries: func(o *Object, _ Stock) ([]string, error) {
				return WithConnectorPreset(o.GetSmtpConnector()).GetSmartHosts(), nil
			}},
		"SMTPConnector.certificateNames": {Means: "the host's own name", harmless: true, entries: fixed("hostname")},
		"Dequeue.domains": {Means: "all domains of the account", applies: func(o *Object) bool {
			return o.GetSmtpConnector().GetDequeue().GetMethod() == directoryv1.DequeueMethod_DEQUEUE_METHOD_ATRN
		}},

		"MailRule.connectors": {Means: "any route", widens: true, applies: func(o *Object) bool { return Requires(o.GetMailRule()) }},
		"MailRule.servers":    {Means: "all servers", entries: allOf(KindServer)},
		"MailRule.fields": {Means: "the envelope sender and the header fields From and Sender", entries: fixed(rewrite.DefaultFields()...),
			applies: func(o *Object) bool { return len(o.GetMailRule().GetAddresses()) > 0 }},
		"Channel.servers": {Means: "all servers", entries: allOf(KindServer)},
		"Webhook.events":  {Means: "all types of events", entries: allEvents},
		"SRS.secrets":     {Means: "the stored secrets, which are not shown", harmless: true},

		"DirectorySource.servers":            {Means: "all servers without hashedRecipients", widens: true, entries: readingServers},
		"DirectorySource.pinnedCertificates": {Means: "every certificate for the LDAP server's name from a trusted authority", widens: true},
		"OpenIDProvider.scopes":              {Means: "email and profile, and also groups and offline_access if the provider lists them", harmless: true},
	}
}

func fixed(entries ...string) func(*Object, Stock) ([]string, error) {
	return func(*Object, Stock) ([]string, error) { return entries, nil }
}

func allOf(kind string) func(*Object, Stock) ([]string, error) {
	return func(_ *Object, stock Stock) ([]string, error) {
		return stock.names(kind, func(*Object) bool { return true })
	}
}

func (s Stock) names(kind string, wanted func(*Object) bool) (names []string, err error) {
	objs, err := s(kind, "")
	for _, o := range objs {
		if wanted(o) {
			names = append(names, KeyOf(o).Name)
		}
	}
	slices.Sort(names)
	return names, err
}

func (s Stock) serversIn(group string) ([]string, error) {
	return s.names(KindServer, func(o *Object) bool { return o.GetServer().GetRoutingGroup() == group })
}

// all returns the objects of several kinds.
func (s Stock) all(kinds ...string) (all []*Object, err error) {
	for _, kind := range kinds {
		objs, err := s(kind, "")
		if err != nil {
			return nil, err
		}
		all = append(all, objs...)
	}
	return all, nil
}

func sendingServers(o *Object, stock Stock) ([]string, error) {
	return stock.serversIn(cmp.Or(o.GetRoutingGroupConnector().GetSourceGroup(), o.GetSmtpConnector().GetRoutingGroup(), o.GetForeignConnector().GetRoutingGroup()))
}

func receivingServers(o *Object, stock Stock) ([]string, error) {
	return stock.serversIn(o.GetRoutingGroupConnector().GetTargetGroup())
}

// readingServers keeps the order in which [Configuration.SourceReader] tries the servers.
func readingServers(_ *Object, stock Stock) ([]string, error) {
	inside, errInside := stock.names(KindServer, func(o *Object) bool { return IsInside(o.GetServer()) && !o.GetServer().GetHashedRecipients() })
	others, err := stock.names(KindServer, func(o *Object) bool { return !IsInside(o.GetServer()) && !o.GetServer().GetHashedRecipients() })
	return append(inside, others...), cmp.Or(errInside, err)
}

func allEvents(*Object, Stock) (names []string, _ error) {
	for _, event := range WebhookEvents(nil) {
		names = append(names, string(event))
	}
	return names, nil
}

// clientsAsNetworks keeps the spelling of an entry where it can, so that a removal finds the entry.
func clientsAsNetworks(o *Object, _ Stock) (networks []string, _ error) {
	for _, text := range o.GetVirtualServer().GetClients() {
		if _, err := ParseNetwork(text); err == nil {
			networks = append(networks, text)
		} else {
			networks = append(networks, ClientNetworks(&directoryv1.VirtualServer{Clients: []string{text}})...)
		}
	}
	return networks, nil
}

func ownHostName(o *Object, stock Stock) ([]string, error) {
	v := o.GetVirtualServer()
	switch {
	case v.GetFqdn() != "":
		return []string{v.GetFqdn()}, nil
	case v.GetServer() == "": // each server of the routing group has a name of its own
		return nil, ErrNoEntries
	}
	servers, err := stock(KindServer, v.GetServer())
	if len(servers) == 0 {
		return nil, cmp.Or(err, ErrNoEntries)
	}
	return []string{servers[0].GetServer().GetFqdn()}, nil
}

func keepingGroups(o *Object, stock Stock) ([]string, error) {
	if o.GetRoutingGroup() == nil {
		groups, err := allOf(KindRoutingGroup)(o, stock)
		if len(groups) != 1 {
			return nil, cmp.Or(err, ErrNoEntries)
		}
		return groups, nil
	}
	organizations, err := stock(KindOrganization, "")
	var inherited *directoryv1.SecondCopy
	for _, organization := range organizations {
		inherited = organization.GetOrganization().GetSecondCopy()
	}
	return secondCopyOf(KeyOf(o).Name, inherited).KeptIn, err
}

// servingDevice names only the virtual servers that the device reaches now. To name one with clients would
// make the device one of those clients.
func servingDevice(o *Object, stock Stock) ([]string, error) {
	objs, err := stock.all(KindServer, KindVirtualServer)
	var listeners []VirtualServer
	for _, l := range Listeners(objs) {
		listeners = append(listeners, VirtualServer{Name: KeyOf(l).Name, Spec: WithPreset(l.GetVirtualServer())})
	}
	servers := newChecker(objs).servers
	grantDevices(listeners, newDeviceIndex([]Device{{Spec: o.GetDevice()}}), func(name string) *directoryv1.Server { return servers[name] })
	return NewEntrances(listeners).Serving(o.GetDevice()), err
}

// ownSenders returns the addresses of an account's recipient, if the account can use no others anywhere.
func ownSenders(o *Object, stock Stock) ([]string, error) {
	objs, err := stock.all(KindVirtualServer)
	if err != nil {
		return nil, err
	}
	for _, other := range objs {
		v := other.GetVirtualServer()
		limited := LimitsSenders(WithPreset(v).GetSenderPolicy())
		takesAccounts := OffersSignIn(v) || len(v.GetApi().GetBindings()) > 0
		if v != nil && takesAccounts && !limited {
			return nil, ErrNoEntries
		}
	}
	name := cmp.Or(o.GetAccount().GetRecipient(), KeyOf(o).Name)
	owners, err := stock(KindRecipient, name)
	if err != nil {
		return nil, err
	}
	if len(owners) == 0 {
		if strings.Contains(name, "@") { // the account belongs to whoever has that address
			return nil, ErrNoEntries
		}
		return nil, nil
	}
	addresses := slices.DeleteFunc(slices.Clone(owners[0].GetRecipient().GetAddresses()), func(a string) bool { return !isAddress(a) })
	if slices.ContainsFunc(owners[0].GetRecipient().GetAddresses(), func(a string) bool { return strings.HasPrefix(a, "*@") }) {
		return nil, ErrNoEntries // in sendAs, a catch-all address would also cover the addresses of colleagues
	}
	return addresses, nil
}

// EmptiedLists warns of the lists that changes empty, if their default allows more than entries do.
func EmptiedLists(changes []Change) (warnings []Problem) {
	for _, ch := range changes {
		warnings = append(warnings, emptiedLists(ch)...)
	}
	return Summarize(sortProblems(warnings))
}

func emptiedLists(ch Change) (warnings []Problem) {
	var walk func(prefix string, before, after protoreflect.Message)
	walk = func(prefix string, before, after protoreflect.Message) {
		before.Range(func(fd protoreflect.FieldDescriptor, was protoreflect.Value) bool {
			path := prefix + fd.JSONName()
			if !fd.IsList() && IsBlock(fd) {
				walk(path+".", was.Message(), after.Get(fd).Message())
			} else if fd.IsList() && !after.Has(fd) {
				if d, ok := DefaultOf(ch.After, fd); ok && d.widens {
					warnings = append(warnings, NewProblem(ch.Key(), path, "this change empties the list, and an empty list stands for %s", d.Means))
				}
			}
			return true
		})
	}
	if ch.Before != nil && ch.After != nil && ch.Before != ch.After {
		spec := SpecField(ch.Key().Kind)
		walk("", ch.Before.ProtoReflect().Get(spec).Message(), ch.After.ProtoReflect().Get(spec).Message())
	}
	return warnings
}
