package directory

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Validate checks a whole organisation, recipients included, and returns what
// breaks a rule, sorted by object. It reads nothing but its argument.
func Validate(all []*Object) []Problem {
	return check(PlaceConnectors(all, nil, nil), false).sorted()
}

// Warnings are what the rules allow and an administrator should still look at.
func Warnings(all []*Object) []Problem {
	c := check(PlaceConnectors(all, nil, nil), false)
	return sortProblems(append(c.findings(), c.warnings...))
}

func check(all []*Object, offline bool) *checker {
	var config, recipients []*Object
	for _, o := range all {
		if KindOf(o) == KindRecipient {
			recipients = append(recipients, o)
		} else {
			config = append(config, o)
		}
	}
	known := make(map[string]*directoryv1.Recipient, len(recipients))
	for _, r := range recipients {
		known[r.GetMetadata().GetName()] = r.GetRecipient()
	}
	c := newChecker(config)
	c.offline = offline
	c.find = func(name string) (*directoryv1.Recipient, bool) {
		r, ok := known[name]
		return r, ok
	}
	c.identities(all)
	c.configuration()
	c.recipients(recipients, c.find)
	c.addresses(recipients)
	for _, o := range all {
		c.warnings = append(c.warnings, falsePatterns(nil, o)...)
	}
	if a := PostmasterOf(config); a != "" && !(offline && len(c.byKind[KindDirectorySource]) > 0) {
		c.postmaster(a, slices.ContainsFunc(recipients, func(o *Object) bool {
			return HasAddress(o.GetRecipient(), a) || HasAddress(o.GetRecipient(), catchAllOf(a))
		}))
	}
	return c
}

// checker collects problems about the objects of one organisation.
type checker struct {
	problems, warnings []Problem
	at                 Key  // the object being checked
	offline            bool // see [CheckOffline]

	byKind  map[string][]*Object
	servers map[string]*directoryv1.Server
	// serversIn has the sorted names of the servers by routing group, and all of them under "".
	serversIn map[string][]string
	// virtualServers are those of all servers.
	virtualServers map[string]*directoryv1.VirtualServer
	// listeners has them as the servers run them; see [listenersToCheck].
	listeners []*Object
	// withDevices has them with their presets and devices. It is empty if there is no device.
	withDevices set[*directoryv1.VirtualServer]
	deviceIndex deviceIndex

	keys    map[Key]bool
	domains map[string]bool // DomainKey -> shared
	fqdns   map[string]string
	// foreignDomains are those of which [checker.ownDomain] has warned.
	foreignDomains map[string]bool

	// find looks up any recipient of the organisation, those being checked first;
	// nil where recipients are not at hand and references to them go unchecked.
	find func(name string) (*directoryv1.Recipient, bool)

	names    map[Key]string                // by the name in lower case
	spelling func(recipient string) string // see [Stored]
}

func newChecker(config []*Object) *checker {
	c := &checker{
		byKind:  map[string][]*Object{},
		servers: map[string]*directoryv1.Server{},

		listeners: listenersToCheck(config),

		virtualServers: map[string]*directoryv1.VirtualServer{},

		keys:    map[Key]bool{},
		domains: map[string]bool{},
		fqdns:   map[string]string{},

		foreignDomains: map[string]bool{},
	}
	for _, o := range config {
		kind := KindOf(o)
		name := o.GetMetadata().GetName()
		c.byKind[kind] = append(c.byKind[kind], o)
		c.keys[Key{kind, name}] = true
		switch kind {
		case KindServer:
			c.servers[name] = o.GetServer()
			if fqdn := DomainKey(o.GetServer().GetFqdn()); fqdn != "" && c.fqdns[fqdn] == "" {
				c.fqdns[fqdn] = name
			}
		case KindVirtualServer:
			c.virtualServers[name] = o.GetVirtualServer()
		case KindRecipientPolicy:
			for _, d := range domainsOf(o.GetRecipientPolicy()) {
				key := DomainKey(d.GetDomain())
				c.domains[key] = c.domains[key] || d.GetShared()
			}
		}
	}
	c.serversIn = map[string][]string{"": slices.Sorted(maps.Keys(c.servers))}
	for _, name := range c.serversIn[""] {
		if group := c.servers[name].GetRoutingGroup(); group != "" {
			c.serversIn[group] = append(c.serversIn[group], name)
		}
	}
	return c
}

// configuration checks everything but recipients.
func (c *checker) configuration() {
	if len(c.byKind[KindOrganization]) != 1 && !c.partial() {
		c.at = Key{Kind: KindOrganization}
		c.failf("", "there must be exactly one, there are %d; %s", len(c.byKind[KindOrganization]),
			"apply one object of kind Organization, and delete the others")
	}
	for _, o := range c.byKind[""] {
		c.at = KeyOf(o)
		c.failf("spec", "is missing; write the spec of the kind")
	}
	c.indexDevices()
	each(c, KindOrganization, (*Object).GetOrganization, c.organization)
	each(c, KindServer, (*Object).GetServer, c.server)
	each(c, KindVirtualServer, (*Object).GetVirtualServer, c.place)
	c.eachListener(c.virtualServer)
	each(c, KindRoutingGroupConnector, (*Object).GetRoutingGroupConnector, c.groupConnector)
	each(c, KindSMTPConnector, (*Object).GetSmtpConnector, c.smtpConnector)
	each(c, KindForeignConnector, (*Object).GetForeignConnector, c.foreignConnector)
	each(c, KindRecipientPolicy, (*Object).GetRecipientPolicy, c.policy)
	each(c, KindMessageFilter, (*Object).GetMessageFilter, c.filter)
	each(c, KindMessageFormat, (*Object).GetMessageFormat, c.format)
	each(c, KindAccount, (*Object).GetAccount, c.account)
	c.apiKeys()
	c.principals()
	each(c, KindSchedule, (*Object).GetSchedule, c.schedule)
	each(c, KindMailRule, (*Object).GetMailRule, c.mailRule)
	each(c, KindDirectorySource, (*Object).GetDirectorySource, c.source)
	each(c, KindDKIMKey, (*Object).GetDkimKey, c.dkimKey)
	each(c, KindSRS, (*Object).GetSrs, c.srs)
	each(c, KindSignIn, (*Object).GetSignIn, c.signIn)
	each(c, KindConsoleUser, (*Object).GetConsoleUser, c.consoleUser)
	each(c, KindWebhook, (*Object).GetWebhook, c.webhook)
	each(c, KindChannel, (*Object).GetChannel, c.channel)
	c.devices()
	c.dkimRecords()
	c.serverAddresses()
	c.bindings()
	c.sending()
	c.policyOverlaps()
	c.hashedAddressees()
	c.formatDomains()
	c.oneWay()
	c.secondCopies()
}

func each[S any](c *checker, kind string, spec func(*Object) S, rule func(S)) {
	for _, o := range c.byKind[kind] {
		c.at = KeyOf(o)
		rule(spec(o))
	}
}

// identities checks kinds, names and GUIDs of all objects against each other.
func (c *checker) identities(all []*Object) {
	names := make(map[Key]string, len(all)) // by folded name
	c.names = names
	guids := make(map[string]Key, len(all))
	for _, o := range all {
		c.at = KeyOf(o)
		c.metadata(o)
		folded := Key{c.at.Kind, strings.ToLower(c.at.Name)}
		if other, taken := names[folded]; taken && other == c.at.Name {
			c.failf("name", "occurs twice; remove one of the two")
		} else if taken {
			c.failf("name", "differs only in case from %s; write both alike if they are one object, or choose another name", other)
		}
		names[folded] = c.at.Name
		if guid := strings.ToLower(o.GetMetadata().GetGuid()); guid != "" {
			if other, taken := guids[guid]; taken {
				c.failf("guid", "is that of %s; leave it out to get a new one", other)
			}
			guids[guid] = c.at
		}
	}
}

// maxName bounds names, which become keys and, for mailboxes, folders.
const maxName = 255

// metadata checks what one object says about itself.
func (c *checker) metadata(o *Object) {
	meta := o.GetMetadata()
	if k := meta.GetKind(); k != "" && k != c.at.Kind {
		c.failf("kind", "is %s, but the spec is that of %q; make them agree", k, c.at.Kind)
	}
	if !ValidName(meta.GetName()) {
		c.failf("name", `must start with a letter or digit and have 1 to %d letters, digits, ".", "-", "_", "@"; rename it`, maxName)
	}
	if l := meta.GetLabel(); l != "" && !ValidName(strings.Replace(l, "=", "-", 1)) {
		c.failf("label", `is %q, must have letters, digits, ".", "-", "_", "@" and at most one "="; choose another`, l)
	}
	if o.GetRecipient() == nil && (meta.GetSource() != nil || len(meta.GetGenerated()) > 0) {
		c.failf("", "has source or generated, which only recipients have; leave them out")
	}
	if g := meta.GetGuid(); g != "" {
		if _, err := ParseGUID(g); err != nil {
			c.failf("guid", "must look like 01234567-89ab-cdef-0123-456789abcdef; leave it out to get one")
		}
	}
}

// ValidName says whether an object may be called so: it begins with a letter or digit
// and has at most 255 octets of letters, digits, ".", "-", "_" and "@".
func ValidName(name string) bool {
	if name == "" || len(name) > maxName {
		return false
	}
	for i, r := range name {
		switch {
		case unicode.IsLetter(r), unicode.IsDigit(r):
		case i > 0 && strings.ContainsRune(".-_@", r):
		default:
			return false
		}
	}
	return true
}

func (c *checker) failf(field, format string, args ...any) {
	c.problems = append(c.problems, NewProblem(c.at, field, format, args...))
}

func (c *checker) warnf(field, format string, args ...any) {
	text, _ := describe(format, args...)
	c.warnings = append(c.warnings, Problem{c.at.Kind, c.at.Name, field, text})
}

func (c *checker) sorted() []Problem { return sortProblems(c.problems) }

// sortProblems puts the most basic kinds first, so that the first line of an
// error is mostly the cause of the others.
func sortProblems(p []Problem) []Problem {
	order := map[string]int{}
	for i, k := range Kinds() {
		order[k] = i
	}
	slices.SortStableFunc(p, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(order[a.Kind], order[b.Kind]), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Field, b.Field))
	})
	seen := make(map[Problem]bool, len(p)) // a virtual server of a routing group has its problems once for each server
	return slices.DeleteFunc(p, func(problem Problem) bool {
		repeated := seen[problem]
		seen[problem] = true
		return repeated
	})
}

func item(field string, i int) string { return fmt.Sprintf("%s[%d]", field, i) }

func (c *checker) notNegative(field string, n int64) {
	if n < 0 {
		c.failf(field, "is %d, must not be negative; leave it out for the default", n)
	}
}

func (c *checker) period(field string, d *durationpb.Duration) {
	if d != nil && (d.CheckValid() != nil || d.AsDuration() <= 0) {
		c.failf(field, "must be longer than 0; leave it out for the default")
	}
}

// oneToHundred checks a cost or a weight.
func (c *checker) oneToHundred(field string, n int32) {
	if n < 0 || n > 100 {
		c.failf(field, "is %d, must be 1 to 100; leave it out for 1", n)
	}
}

// exists says whether the configuration has an object of exactly this name.
func (c *checker) exists(kind, name string) bool { return c.keys[Key{kind, name}] }

// references reports a missing or dangling reference and says whether it is fine.
func (c *checker) references(field, kind, name string, exists bool) bool {
	switch {
	case name == "":
		c.failf(field, "is missing; write the name of a %s", kind)
	case !exists && !c.misspelled(field, kind, name) && !c.mayBeStored(field, kind, name):
		c.failf(field, "%s/%s does not exist; create it or correct the name", kind, name)
	}
	return name != "" && exists
}

func (c *checker) group(field, name string) bool {
	return c.references(field, KindRoutingGroup, name, c.exists(KindRoutingGroup, name))
}

// bridgeheads checks servers that must be members of a group.
func (c *checker) bridgeheads(field string, names []string, group string) {
	for i, name := range names {
		at := item(field, i)
		if !c.references(at, KindServer, name, c.servers[name] != nil) {
			continue
		}
		if g := c.servers[name].GetRoutingGroup(); g != group && c.exists(KindRoutingGroup, group) {
			c.failf(at, "Server/%s is in routing group %s, must be in %s; name a server of that group", name, g, group)
		}
		if slices.Index(names, name) != i {
			c.failf(at, "Server/%s is named twice; remove one", name)
		}
	}
}

func (c *checker) hostname(field, name string) {
	if _, err := netip.ParseAddr(name); err == nil {
		c.failf(field, "is an IP address, must be a domain name; write the host's name")
	} else if err := mail.CheckDomain(strings.TrimSuffix(name, ".")); err != nil {
		c.failf(field, "is %q: %v; correct it", name, err)
	}
}

func (c *checker) address(field, a string) {
	typ, rest := AddressType(a)
	if typ != TypeSMTP {
		if strings.TrimSpace(rest) == "" || !validType(typ) {
			c.failf(field, "is %q, must be TYPE:ADDRESS; correct it", a)
		}
		return
	}
	if err := checkAddress(rest); err != nil {
		c.failf(field, "is %q: %v; correct it", a, err)
	}
}

// validType obeys RFC 3461 section 4.2: an address type is an atom; ours have
// letters, digits and hyphens only, because they are written before a colon.
func validType(t string) bool {
	return t != "" && !strings.ContainsFunc(t, func(r rune) bool {
		return !strings.ContainsRune("-abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789", r)
	})
}

func (c *checker) hostPort(field, s string) {
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" || !validPort(port) || !validHost(host) {
		c.failf(field, `is %q, must be HOST:PORT; write it like mail.example.com:25 or [2001:db8::1]:25`, shown(s))
	}
}

func validPort(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n > 0
}

func validHost(h string) bool {
	_, err := netip.ParseAddr(h)
	return err == nil || mail.CheckDomain(strings.TrimSuffix(h, ".")) == nil
}

func validBinding(b string) bool {
	host, port, err := net.SplitHostPort(b)
	if err != nil || !validPort(port) {
		return false
	}
	_, err = netip.ParseAddr(host)
	return host == "" || err == nil
}

func (c *checker) lmtp(field, a string) {
	if p, ok := strings.CutPrefix(a, "unix:"); ok {
		if !path.IsAbs(p) {
			c.failf(field, "is %q, must have an absolute path; write it like unix:/run/dovecot/lmtp", a)
		}
		return
	}
	c.hostPort(field, a)
}

func (c *checker) detection(d *directoryv1.Detection) {
	c.notNegative("detection.glitchRetries", int64(d.GetGlitchRetries()))
	c.period("detection.glitchInterval", d.GetGlitchInterval())
	c.period("detection.probeInterval", d.GetProbeInterval())
	c.period("detection.idleProbeInterval", d.GetIdleProbeInterval())
	m := d.GetDamping()
	c.notNegative("detection.damping.penalty", int64(m.GetPenalty()))
	c.notNegative("detection.damping.suppress", int64(m.GetSuppress()))
	c.notNegative("detection.damping.reuse", int64(m.GetReuse()))
	c.period("detection.damping.halfLife", m.GetHalfLife())
	c.period("detection.damping.maximum", m.GetMaximum())
	if t := Detection(d).Damping; t.Reuse >= t.Suppress {
		c.failf("detection.damping.reuse", "is %d, must be below suppress (%d); lower it or raise suppress", t.Reuse, t.Suppress)
	}
}

// Problem is one broken rule: which object, which field, which rule, and how to
// cure it.
type Problem struct {
	Kind, Name string
	Field      string // path in the written form, "retry.first"; may be empty
	Rule       string // what must hold; after ";" what to do
}

// Error is "Kind/name: field: rule; cure".
func (p Problem) Error() string {
	parts := make([]string, 0, 3)
	if p.Kind != "" || p.Name != "" {
		parts = append(parts, Key{p.Kind, p.Name}.String())
	}
	if p.Field != "" {
		parts = append(parts, p.Field)
	}
	return strings.Join(append(parts, p.Rule), ": ")
}

// Summarize says once what holds for many objects.
func Summarize(problems []Problem) []Problem {
	count := map[string]int{}
	problems = slices.DeleteFunc(problems, func(p Problem) bool {
		count[p.Rule]++
		return count[p.Rule] > 1
	})
	for i, p := range problems {
		if n := count[p.Rule] - 1; n > 0 {
			problems[i].Rule += fmt.Sprintf(" (the same holds for %d more)", n)
		}
	}
	return problems
}

// Errors that callers tell apart; the details are in the error around them.
var (
	// ErrInvalid: the change breaks rules; the error lists the [Problem]s.
	ErrInvalid = errors.New("the configuration is not valid")
	// ErrConflict: somebody else changed the object since it was read.
	ErrConflict = errors.New("changed by somebody else meanwhile; read it again and repeat the change")
	// ErrNotFound: there is no such object.
	ErrNotFound = errors.New("not found")
	// ErrFinal: a change of the log that cannot be undone.
	ErrFinal = errors.New("cannot be undone")
	// ErrUnconfirmed: another change waits for its confirmation.
	ErrUnconfirmed = errors.New("another change waits for its confirmation")
	// ErrTouched: objects of a change were changed again.
	ErrTouched = errors.New("changed since")
	// ErrTooOld says that a program does not know a setting, and would lose it.
	ErrTooOld = errors.New("is too old")
	// ErrUnavailable: etcd gave no answer.
	ErrUnavailable = errors.New("the directory is unavailable")
	// ErrFollowed: the node already follows what is to be accepted.
	ErrFollowed = errors.New("this node follows the directory that etcd has; there is nothing to accept")
)

// Invalid is the error for problems: nil for none; errors.Is(err, ErrInvalid),
// and errors.As finds a Problem.
func Invalid(problems []Problem) error {
	if len(problems) == 0 {
		return nil
	}
	return invalidError(problems)
}

// maxListed bounds the text of an error; a file of a million wrong recipients
// must not become a reply of a hundred megabytes.
const maxListed = 50

type invalidError []Problem

func (e invalidError) Error() string {
	var b strings.Builder
	b.WriteString(ErrInvalid.Error())
	for i, p := range e {
		if i == maxListed {
			fmt.Fprintf(&b, "\nand %d more", len(e)-maxListed)
			break
		}
		b.WriteString("\n" + p.Error())
	}
	return b.String()
}

func (e invalidError) Unwrap() []error {
	errs := []error{ErrInvalid}
	for _, p := range e[:min(len(e), maxListed)] {
		errs = append(errs, p)
	}
	return errs
}
