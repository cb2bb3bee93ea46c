package directory

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Entry is one object of a [Configuration]. Spec is never nil and must not be
// changed: it is shared by everybody who holds the snapshot.
type Entry[S any] struct {
	GUID     GUID
	Name     string
	Revision int64 // etcd revision of the last change
	Added    int64 // of virtual servers: greater for later ones, 0 for the first
	Spec     S
	Devices  *DeviceSet // of virtual servers

	ownLimits *directoryv1.ConnectorLimits // of SMTP connectors: the limits that were written, without those of the preset
}

// Entries of the kinds.
type (
	Organization          = Entry[*directoryv1.Organization]
	Group                 = Entry[*directoryv1.RoutingGroup]
	Server                = Entry[*directoryv1.Server]
	VirtualServer         = Entry[*directoryv1.VirtualServer]
	RoutingGroupConnector = Entry[*directoryv1.RoutingGroupConnector]
	SMTPConnector         = Entry[*directoryv1.SMTPConnector]
	ForeignConnector      = Entry[*directoryv1.ForeignConnector]
	MessageFilter         = Entry[*directoryv1.MessageFilter]
	MessageFormat         = Entry[*directoryv1.MessageFormat]
	Account               = Entry[*directoryv1.Account]
	Schedule              = Entry[*directoryv1.Schedule]
	MailRule              = Entry[*directoryv1.MailRule]
	DKIMKey               = Entry[*directoryv1.DKIMKey]
)

// Configuration is an immutable snapshot of everything but the recipients,
// safe for any number of readers. Lists are sorted by name and must not be
// changed. The zero value is an empty configuration: every lookup misses.
type Configuration struct {
	revision     int64
	organization *Organization
	objects      []*Object

	groups         set[*directoryv1.RoutingGroup]
	servers        set[*directoryv1.Server]
	virtualServers set[*directoryv1.VirtualServer]
	rgcs           set[*directoryv1.RoutingGroupConnector]
	smtpConnectors set[*directoryv1.SMTPConnector]
	foreign        set[*directoryv1.ForeignConnector]
	policies       set[*directoryv1.RecipientPolicy]
	filters        set[*directoryv1.MessageFilter]
	formats        set[*directoryv1.MessageFormat]
	accounts       set[*directoryv1.Account]
	schedules      set[*directoryv1.Schedule]
	mailRules      set[*directoryv1.MailRule]
	sources        set[*directoryv1.DirectorySource]
	dkimKeys       set[*directoryv1.DKIMKey]
	webhooks       set[*directoryv1.Webhook]
	signIns        set[*directoryv1.SignIn]
	consoleUsers   set[*directoryv1.ConsoleUser]
	srs            *directoryv1.SRS
	channels       set[*directoryv1.Channel]
	devices        set[*directoryv1.Device]
	deviceIndex    deviceIndex

	// connectors holds all three kinds, one kind after the other. Two kinds may use the same
	// name, so this set has no index by name.
	connectors set[connectorSpec]

	listeners        []VirtualServer            // see [Listeners]
	virtualServersOf map[string][]VirtualServer // by name of the server
	domains          map[string]bool            // DomainKey -> shared
	domainNames      []string                   // sorted keys of domains
	separators       map[string]string          // DomainKey -> of tags, where it is not "+"
	senderLists      SenderLists
	accountsFolded   map[string]int  // lower-case name -> index
	principals       map[string]int  // foldPrincipal -> index of the account
	serverDomains    map[string]int  // DomainKey of the FQDN -> index
	formerNames      map[string]bool // of all servers, by DomainKey

	apiKeys map[apiKeyHash]APIKey

	signing map[string]func() []SigningKey // by DomainKey

	rewrites func() rewrite.Set // nil: there is no rewrite rule

	findings func() []Finding // nil in the zero value
}

// NewConfiguration builds the snapshot of objs at an etcd revision; recipients
// are left out. It refuses what it cannot index: objects without a spec, a name
// or a GUID, and two objects with one name or GUID. It does not [Validate]: a
// node must go on working with whatever the directory holds.
func NewConfiguration(revision int64, objs []*Object) (*Configuration, error) {
	c := &Configuration{revision: revision}
	guids := make(map[GUID]Key, len(objs))
	for _, o := range objs {
		if KindOf(o) == KindRecipient {
			continue
		}
		if err := c.add(o, guids); err != nil {
			return nil, err
		}
		c.objects = append(c.objects, o)
	}
	slices.SortFunc(c.objects, func(a, b *Object) int { return compareKeys(KeyOf(a), KeyOf(b)) })
	for _, s := range []interface{ index() error }{
		&c.groups, &c.servers, &c.virtualServers, &c.devices, &c.rgcs, &c.smtpConnectors, &c.foreign,
		&c.policies, &c.filters, &c.formats, &c.accounts, &c.schedules, &c.sources, &c.dkimKeys, &c.mailRules, &c.channels, &c.webhooks,
		&c.signIns, &c.consoleUsers,
	} {
		if err := s.index(); err != nil {
			return nil, err
		}
	}
	c.derive()
	c.deriveSenderLists()
	c.deriveSigning()
	c.deriveRewrites()
	c.findings = sync.OnceValue(c.judge)
	return c, nil
}

func (c *Configuration) add(o *Object, guids map[GUID]Key) error {
	key := KeyOf(o)
	if key.Kind == "" || key.Name == "" {
		return fmt.Errorf("object %q: has no spec or no name", key)
	}
	guid, err := ParseGUID(o.GetMetadata().GetGuid())
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	if other, taken := guids[guid]; taken {
		return fmt.Errorf("%s: has the GUID of %s", key, other)
	}
	guids[guid] = key
	switch o.GetSpec().(type) {
	case *directoryv1.Object_Organization:
		if c.organization != nil {
			return fmt.Errorf("%s: there is already Organization/%s", key, c.organization.Name)
		}
		e := entry(guid, o, o.GetOrganization())
		c.organization = &e
	case *directoryv1.Object_RoutingGroup:
		c.groups.add(guid, o, o.GetRoutingGroup())
	case *directoryv1.Object_Server:
		c.servers.add(guid, o, o.GetServer())
	case *directoryv1.Object_VirtualServer:
		c.virtualServers.add(guid, o, WithPreset(o.GetVirtualServer()))
	case *directoryv1.Object_RoutingGroupConnector:
		c.rgcs.add(guid, o, o.GetRoutingGroupConnector())
	case *directoryv1.Object_SmtpConnector:
		e := entry(guid, o, WithConnectorPreset(o.GetSmtpConnector()))
		e.ownLimits = o.GetSmtpConnector().GetLimits()
		c.smtpConnectors.list = append(c.smtpConnectors.list, e)
	case *directoryv1.Object_ForeignConnector:
		c.foreign.add(guid, o, o.GetForeignConnector())
	case *directoryv1.Object_RecipientPolicy:
		c.policies.add(guid, o, o.GetRecipientPolicy())
	case *directoryv1.Object_MessageFilter:
		c.filters.add(guid, o, o.GetMessageFilter())
	case *directoryv1.Object_MessageFormat:
		c.formats.add(guid, o, o.GetMessageFormat())
	case *directoryv1.Object_Account:
		c.accounts.add(guid, o, o.GetAccount())
	case *directoryv1.Object_Schedule:
		c.schedules.add(guid, o, o.GetSchedule())
	case *directoryv1.Object_MailRule:
		c.mailRules.add(guid, o, o.GetMailRule())
	case *directoryv1.Object_DirectorySource:
		c.sources.add(guid, o, o.GetDirectorySource())
	case *directoryv1.Object_DkimKey:
		c.dkimKeys.add(guid, o, o.GetDkimKey())
	case *directoryv1.Object_Srs:
		c.srs = o.GetSrs()
	case *directoryv1.Object_SignIn:
		c.signIns.add(guid, o, o.GetSignIn())
	case *directoryv1.Object_ConsoleUser:
		c.consoleUsers.add(guid, o, o.GetConsoleUser())
	case *directoryv1.Object_Webhook:
		c.webhooks.add(guid, o, o.GetWebhook())
	case *directoryv1.Object_Device:
		c.devices.add(guid, o, o.GetDevice())
	case *directoryv1.Object_Channel:
		c.channels.add(guid, o, o.GetChannel())
	}
	return nil
}

// addConnectors adds the connectors of one kind to the set of all kinds.
func addConnectors[S connectorSpec](all *set[connectorSpec], list []Entry[S]) {
	for _, e := range list {
		all.byGUID[e.GUID] = len(all.list)
		all.list = append(all.list, Entry[connectorSpec]{GUID: e.GUID, Name: e.Name, Revision: e.Revision, Spec: e.Spec})
	}
}

func (c *Configuration) derive() {
	c.connectors.byGUID = make(map[GUID]int)
	addConnectors(&c.connectors, c.rgcs.list)
	addConnectors(&c.connectors, c.smtpConnectors.list)
	addConnectors(&c.connectors, c.foreign.list)

	c.deviceIndex = newDeviceIndex(c.devices.list)
	grantDevices(c.virtualServers.list, c.deviceIndex, func(name string) *directoryv1.Server {
		s, _ := c.Server(name)
		return s.Spec
	})
	c.virtualServersOf = make(map[string][]VirtualServer)
	for _, o := range Listeners(c.objects) {
		v, _ := c.VirtualServer(KeyOf(o).Name)
		if OfGroup(v.Spec) {
			v.Spec = WithPreset(o.GetVirtualServer())
		}
		c.listeners = append(c.listeners, v)
		c.virtualServersOf[v.Spec.GetServer()] = append(c.virtualServersOf[v.Spec.GetServer()], v)
	}
	c.domains, c.separators = make(map[string]bool), make(map[string]string)
	for _, p := range c.policies.list {
		for _, d := range domainsOf(p.Spec) {
			key := DomainKey(d.GetDomain())
			// One policy that shares the domain is enough: refusing mail that
			// another system would take is the worse mistake.
			c.domains[key] = c.domains[key] || d.GetShared()
			if s := p.Spec.GetTagSeparator(); s != "" {
				c.separators[key] = s
			}
		}
	}
	c.domainNames = slices.Sorted(maps.Keys(c.domains))
	c.serverDomains = make(map[string]int, len(c.servers.list))
	c.formerNames = map[string]bool{}
	for i, s := range c.servers.list {
		c.serverDomains[DomainKey(s.Spec.GetFqdn())] = i
		for _, name := range s.Spec.GetFormerNames() {
			c.formerNames[DomainKey(name)] = true
		}
	}
	c.accountsFolded = make(map[string]int, len(c.accounts.list))
	c.apiKeys = indexAPIKeys(c.accounts.list)
	c.principals = map[string]int{}
	for i, a := range c.accounts.list {
		c.accountsFolded[strings.ToLower(a.Name)] = i
		for _, p := range a.Spec.GetPrincipals() {
			c.principals[foldPrincipal(p)] = i
		}
	}
}

// set holds the entries of one kind.
type set[S any] struct {
	list   []Entry[S]
	byName map[string]int
	byGUID map[GUID]int
}

func entry[S any](guid GUID, o *Object, spec S) Entry[S] {
	m := o.GetMetadata()
	return Entry[S]{GUID: guid, Name: m.GetName(), Revision: m.GetRevision(), Added: m.GetAdded(), Spec: spec}
}

func (s *set[S]) add(guid GUID, o *Object, spec S) { s.list = append(s.list, entry(guid, o, spec)) }

func (s *set[S]) index() error {
	slices.SortFunc(s.list, func(a, b Entry[S]) int { return cmp.Compare(a.Name, b.Name) })
	s.byName = make(map[string]int, len(s.list))
	s.byGUID = make(map[GUID]int, len(s.list))
	for i, e := range s.list {
		if _, taken := s.byName[e.Name]; taken {
			return fmt.Errorf("two objects of one kind have the name %q", e.Name)
		}
		s.byName[e.Name], s.byGUID[e.GUID] = i, i
	}
	return nil
}

func (s *set[S]) named(name string) (e Entry[S], ok bool) {
	i, ok := s.byName[name]
	if ok {
		e = s.list[i]
	}
	return e, ok
}

func (s *set[S]) guid(g GUID) (e Entry[S], ok bool) {
	i, ok := s.byGUID[g]
	if ok {
		e = s.list[i]
	}
	return e, ok
}

// Revision is the etcd revision that the snapshot shows; 0 for an empty one.
func (c *Configuration) Revision() int64 { return c.revision }

// Objects lists the objects of the snapshot as they were written, without their presets.
func (c *Configuration) Objects() []*Object { return c.objects }

// HasOrganization says whether the organisation exists; without it the
// configuration is empty or has only begun to arrive.
func (c *Configuration) HasOrganization() bool { return c.organization != nil }

// RecordsSubjects says whether message tracking records the subjects of messages.
func (c *Configuration) RecordsSubjects() bool {
	return c.Organization().Spec.GetTracking().GetSubjects()
}

// Organization is the one organisation; an empty one while there is none.
func (c *Configuration) Organization() Organization {
	if c.organization == nil {
		return Organization{Spec: &directoryv1.Organization{}}
	}
	return *c.organization
}

// Groups lists the routing groups.
func (c *Configuration) Groups() []Group { return c.groups.list }

// Group finds a routing group by name.
func (c *Configuration) Group(name string) (Group, bool) { return c.groups.named(name) }

// GroupByGUID finds a routing group.
func (c *Configuration) GroupByGUID(g GUID) (Group, bool) { return c.groups.guid(g) }

// Servers lists the servers.
func (c *Configuration) Servers() []Server { return c.servers.list }

// Server finds a server by name.
func (c *Configuration) Server(name string) (Server, bool) { return c.servers.named(name) }

// ServerByGUID finds a server.
func (c *Configuration) ServerByGUID(g GUID) (Server, bool) { return c.servers.guid(g) }

// GroupOf is the routing group that a server is in.
func (c *Configuration) GroupOf(server GUID) GUID {
	s, _ := c.ServerByGUID(server)
	g, _ := c.Group(s.Spec.GetRoutingGroup())
	return g.GUID
}

// ServerByDomain finds the server whose FQDN a domain is, in any spelling.
func (c *Configuration) ServerByDomain(domain string) (Server, bool) {
	if domain == "" {
		return Server{}, false
	}
	i, ok := c.serverDomains[DomainKey(domain)]
	if !ok {
		return Server{}, false
	}
	return c.servers.list[i], true
}

// VirtualServers lists the virtual servers of all servers. One of a routing group appears for each server that it covers.
func (c *Configuration) VirtualServers() []VirtualServer { return c.listeners }

// VirtualServerOn finds a virtual server by name among those that a server runs.
func (c *Configuration) VirtualServerOn(server, name string) (VirtualServer, bool) {
	for _, v := range c.virtualServersOf[server] {
		if v.Name == name {
			return v, true
		}
	}
	return VirtualServer{}, false
}

// guidOn is VirtualServerOn for a GUID.
func (c *Configuration) guidOn(server string, g GUID) (VirtualServer, bool) {
	v, _ := c.VirtualServerByGUID(g)
	return c.VirtualServerOn(server, v.Name)
}

// VirtualServer finds a virtual server by name. One of a routing group names no server here.
func (c *Configuration) VirtualServer(name string) (VirtualServer, bool) {
	return c.virtualServers.named(name)
}

// VirtualServerByGUID finds a virtual server. One of a routing group names no server here.
func (c *Configuration) VirtualServerByGUID(g GUID) (VirtualServer, bool) {
	return c.virtualServers.guid(g)
}

// VirtualServersOf lists the virtual servers of the server with this name.
func (c *Configuration) VirtualServersOf(server string) []VirtualServer {
	return c.virtualServersOf[server]
}

// Undeliverable is what a server does with mail that it cannot deliver.
type Undeliverable struct {
	NDRCopyTo        string // gets a copy of each non-delivery report; "" nobody
	BadmailDirectory string // "" the default folder
	UnresolvedHost   string // takes mail for unknown recipients of our domains; "" none
}

// SendsAs is the virtual server whose outbound, retry and smart host a server uses where
// no connector names one ([Configuration.SendsOver]): the one that says so, else the oldest
// that may send without a connector, else the oldest. So one that is added later changes
// nothing. A queue does not know by which listener its messages came in.
func (c *Configuration) SendsAs(server string) (VirtualServer, bool) {
	list := c.VirtualServersOf(server)
	if len(list) == 0 {
		return VirtualServer{}, false
	}
	return slices.MinFunc(list, func(a, b VirtualServer) int { return bySending(a.Spec, b.Spec, a.Added, b.Added) }), true
}

// SendsWithoutConnector reports whether a virtual server, which may be nil, sends the mail that no connector takes. An inside relay
// does so only to its own smart host, so that the loss of a connector does not send its mail to the Internet.
func SendsWithoutConnector(v *directoryv1.VirtualServer) bool {
	return !v.GetConnectorsOnly() && (!v.GetRelay().GetOnly() || v.GetSmartHost() != "")
}

// SendsBy is the virtual server that a hop names, or the one of SendsAs if the server has no such virtual server.
func (c *Configuration) SendsBy(server string, hop mail.Hop) VirtualServer {
	if v, ok := c.guidOn(server, hop.VirtualServer); ok {
		return v
	}
	v, _ := c.SendsAs(server)
	return v
}

// bySending compares virtual servers of one server: it sends as the first. Where they are
// alike the first by name does.
func bySending(a, b *directoryv1.VirtualServer, addedA, addedB int64) int {
	return cmp.Or(
		trueFirst(a.GetDefaultSender(), b.GetDefaultSender()),
		trueFirst(!a.GetConnectorsOnly(), !b.GetConnectorsOnly()),
		cmp.Compare(addedA, addedB),
	)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// Undeliverable is what the virtual server that took the message says. Of mail that
// none took, or one that is gone, each field is what the first virtual server by name
// that has it says.
func (c *Configuration) Undeliverable(server string, taker GUID) Undeliverable {
	if v, ok := c.guidOn(server, taker); ok {
		return Undeliverable{v.Spec.GetNdrCopyTo(), v.Spec.GetBadmailDirectory(), v.Spec.GetUnresolvedHost()}
	}
	var u Undeliverable
	for _, v := range c.VirtualServersOf(server) {
		u.NDRCopyTo = cmp.Or(u.NDRCopyTo, v.Spec.GetNdrCopyTo())
		u.BadmailDirectory = cmp.Or(u.BadmailDirectory, v.Spec.GetBadmailDirectory())
		u.UnresolvedHost = cmp.Or(u.UnresolvedHost, v.Spec.GetUnresolvedHost())
	}
	return u
}

// RoutingGroupConnectors lists the connectors between groups.
func (c *Configuration) RoutingGroupConnectors() []RoutingGroupConnector { return c.rgcs.list }

// RoutingGroupConnector finds a connector between groups by name.
func (c *Configuration) RoutingGroupConnector(name string) (RoutingGroupConnector, bool) {
	return c.rgcs.named(name)
}

// RoutingGroupConnectorByGUID finds a connector between groups.
func (c *Configuration) RoutingGroupConnectorByGUID(g GUID) (RoutingGroupConnector, bool) {
	return c.rgcs.guid(g)
}

// SMTPConnectors lists the SMTP connectors.
func (c *Configuration) SMTPConnectors() []SMTPConnector { return c.smtpConnectors.list }

// SMTPConnector finds an SMTP connector by name.
func (c *Configuration) SMTPConnector(name string) (SMTPConnector, bool) {
	return c.smtpConnectors.named(name)
}

// SMTPConnectorByGUID finds an SMTP connector.
func (c *Configuration) SMTPConnectorByGUID(g GUID) (SMTPConnector, bool) {
	return c.smtpConnectors.guid(g)
}

// ForeignConnectors lists the foreign connectors.
func (c *Configuration) ForeignConnectors() []ForeignConnector { return c.foreign.list }

// ForeignConnector finds a foreign connector by name.
func (c *Configuration) ForeignConnector(name string) (ForeignConnector, bool) {
	return c.foreign.named(name)
}

// ForeignConnectorByGUID finds a foreign connector.
func (c *Configuration) ForeignConnectorByGUID(g GUID) (ForeignConnector, bool) {
	return c.foreign.guid(g)
}

// ConnectorName names the connector of whatever kind with this GUID.
func (c *Configuration) ConnectorName(g GUID) (string, bool) {
	e, ok := c.connectors.guid(g)
	return e.Name, ok
}

// MessageFilters lists the message filters.
func (c *Configuration) MessageFilters() []MessageFilter { return c.filters.list }

// UnpacksTNEF reports whether mail to a domain gets Outlook's winmail.dat as ordinary attachments.
func (c *Configuration) UnpacksTNEF(domain string) bool {
	return len(c.formats.list) > 0 && c.FormatFor(domain).Spec.GetUnpackTnef()
}

// FormatFor is the message format for mail to a domain: the domain's own, else that of
// the longest "*.suffix", else "*". The Spec is empty where there is none.
func (c *Configuration) FormatFor(domain string) MessageFormat {
	key := DomainKey(domain)
	best := MessageFormat{Spec: &directoryv1.MessageFormat{}}
	length := -1
	for _, f := range c.formats.list {
		pattern := f.Spec.GetDomain()
		n := len(pattern) // "example.com" beats "*.com", which beats "*"
		suffix, below := strings.CutPrefix(pattern, "*")
		switch {
		case pattern == "*":
		case below && strings.HasSuffix(key, "."+DomainKey(strings.TrimPrefix(suffix, "."))):
		case !below && key == DomainKey(pattern):
			n = math.MaxInt
		default:
			continue
		}
		if n > length {
			best, length = f, n
		}
	}
	return best
}

// MailRule finds a rule by its name.
func (c *Configuration) MailRule(name string) (MailRule, bool) { return c.mailRules.named(name) }

// MailRules lists the rules.
func (c *Configuration) MailRules() []MailRule { return c.mailRules.list }

// Schedule finds a schedule by name.
func (c *Configuration) Schedule(name string) (Schedule, bool) { return c.schedules.named(name) }

// Account finds an account by name; people do not care for case when they log in.
func (c *Configuration) Account(name string) (Account, bool) {
	if a, ok := c.accounts.named(name); ok {
		return a, true
	}
	i, ok := c.accountsFolded[strings.ToLower(name)]
	if !ok {
		return Account{}, false
	}
	return c.accounts.list[i], true
}

// Domain says whether a domain is ours, by any recipient policy, and whether
// another system has mailboxes of it too.
func (c *Configuration) Domain(domain string) (ours, shared bool) {
	shared, ours = c.domains[DomainKey(domain)]
	return ours, shared
}

// Find looks an address up: as it is, in our domains also without its tag ("carla+shop"),
// and then as one that its domain has for all others ("*@example.test"), which is not asked
// for a postmaster whom the organisation names.
func (c *Configuration) Find(a mail.Address, lookup func(key string) (*Object, bool, error)) (*Object, bool, error) {
	o, found, err := lookup(a.Key())
	if found || err != nil {
		return o, found, err
	}
	if ours, _ := c.Domain(a.Domain); !ours && !c.namesHost(a.Domain) {
		return nil, false, nil
	}
	if i := c.tagAt(a); i > 0 {
		if o, found, err = lookup(mail.Address{Local: a.Local[:i], Domain: a.Domain}.Key()); found || err != nil {
			return o, found, err
		}
	}
	if strings.EqualFold(a.Local, "postmaster") && c.Organization().Spec.GetPostmaster() != "" {
		return nil, false, nil
	}
	return lookup(CatchAll(a.Domain))
}

// namesHost says whether a domain is a server's present or former name, or a form of localhost. No recipient policy
// lists such a domain, but the users of a host have addresses there.
func (c *Configuration) namesHost(domain string) bool {
	_, isServer := c.ServerByDomain(domain)
	first, _, _ := strings.Cut(domain, ".")
	return isServer || c.formerNames[DomainKey(domain)] || strings.EqualFold(first, "localhost")
}

// IsHostAddress says whether an address is at a server's present or former name, or is a recipient's address at a form of localhost.
func (c *Configuration) IsHostAddress(a mail.Address, lookup func(key string) (*Object, bool, error)) (bool, error) {
	if _, isServer := c.ServerByDomain(a.Domain); isServer || c.formerNames[DomainKey(a.Domain)] {
		return true, nil
	}
	if !c.namesHost(a.Domain) {
		return false, nil
	}
	_, found, err := c.Find(a, lookup)
	return found, err
}

// CatchAll is the key of the address that gets what nobody else in a domain does.
func CatchAll(domain string) string { return "*@" + DomainKey(domain) }

// noSeparator says that a domain has no tags.
const noSeparator = "none"

// FirstDomain is the first of our domains that is ours alone; "" if there is none.
func (c *Configuration) FirstDomain() string {
	for _, d := range c.domainNames {
		if !c.domains[d] {
			return d
		}
	}
	return ""
}

// Domains lists our domains, as [DomainKey] writes them.
func (c *Configuration) Domains() []string { return c.domainNames }
