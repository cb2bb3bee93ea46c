// Package exchange converts the transport settings of Microsoft Exchange Server, as Export-Clixml
// writes them: receive connectors with their permissions, send connectors, accepted domains, remote
// domains and transport rules.
//
// Each property that is set is either read by the code for its kind, or excused there with a reason,
// or reported as not possible. A property of a later version of Exchange is therefore never lost in silence.
package exchange

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// The kinds of exported objects.
const (
	receiveConnector = "receive connector"
	permission       = "permission"
	sendConnector    = "send connector"
	acceptedDomain   = "accepted domain"
	remoteDomain     = "remote domain"
	transportRule    = "transport rule"
)

// kindOf is the kind of a .NET type, or "". Select-Object makes types that begin with "Selected.",
// and these lack properties.
func kindOf(typ string) string {
	if !strings.HasPrefix(strings.TrimPrefix(typ, "Deserialized."), "Microsoft.Exchange.") {
		return ""
	}
	return map[string]string{
		"ReceiveConnector": receiveConnector, "ADAcePresentationObject": permission, "SmtpSendConnectorConfig": sendConnector,
		"AcceptedDomain": acceptedDomain, "DomainContentConfig": remoteDomain, "Rule": transportRule,
	}[typ[strings.LastIndexByte(typ, '.')+1:]]
}

// Export holds the objects of several files. The zero value is empty.
type Export struct {
	byKind map[string][]*object
	seen   map[string]bool
}

// Add reads a file. An object that an earlier file had is passed over.
func (e *Export) Add(file []byte) error {
	c, err := parseClixml(file)
	if err != nil {
		return err
	}
	objects, err := c.exported()
	if err != nil {
		return err
	}
	if e.byKind == nil {
		e.byKind = map[string][]*object{}
		e.seen = map[string]bool{}
	}
	for _, o := range objects {
		if o.kind = kindOf(o.typ); o.kind == "" {
			return fmt.Errorf("it has an object of the type %q, which is no connector, permission, accepted domain, remote domain or transport rule; "+
				"pipe the Get- command straight into Export-Clixml, without Select-Object or Format-List", o.typ)
		}
		if key := o.String() + o.text("Identity"); o.kind == permission || !e.seen[key] {
			e.seen[key] = true
			e.byKind[o.kind] = append(e.byKind[o.kind], o)
		}
	}
	return nil
}

type conversion struct {
	*convert.Result
	objects map[string][]*object
	// sender is the virtual server whose outbound settings apply; nil without receive connectors.
	sender *directoryv1.VirtualServer
	// listeners are the virtual servers of the converted receive connectors.
	listeners []*directoryv1.VirtualServer
	// diverted is the first converted rule that redirects mail and keeps it away from later rules, or nil.
	diverted *object
	// secured names the virtual servers whose clients Exchange treated as authenticated.
	secured []string
	routes  []route
	// inside are the domains that transport rules count as inside the organisation.
	inside []domainPattern
}

// Convert converts the export. From names the Exchange server whose receive connectors are wanted,
// and may be empty if the export has those of one server only. Now tells which rules are in force.
func (e *Export) Convert(from string, target convert.Target, now time.Time) (*convert.Result, error) {
	if len(e.byKind) == 0 {
		return nil, errors.New("the files contain no objects; run the Get- commands in the Exchange Management Shell as an administrator")
	}
	server, err := e.chooseServer(from)
	if err != nil {
		return nil, err
	}
	r, err := convert.New("Exchange", e.hostName(server), target)
	if err != nil {
		return nil, err
	}
	c := &conversion{Result: r, objects: e.byKind}
	if err := c.receiveConnectors(server); err != nil {
		return nil, err
	}
	c.sendConnectors()
	if err := c.acceptedDomains(); err != nil {
		return nil, err
	}
	c.remoteDomains()
	c.transportRules(now)
	for _, kind := range []string{receiveConnector, sendConnector, acceptedDomain, remoteDomain, transportRule} {
		for _, o := range e.byKind[kind] {
			if o.err != nil {
				return nil, o.err
			}
		}
	}
	c.noteAbsentKinds()
	return r, nil
}

func (e *Export) chooseServer(from string) (string, error) {
	var servers []string
	for _, o := range e.byKind[receiveConnector] {
		if name := o.text("Server"); strings.EqualFold(name, from) {
			return name, nil
		} else if !slices.Contains(servers, name) {
			servers = append(servers, name)
		}
	}
	switch {
	case from != "":
		return "", fmt.Errorf("--from %s: the files have no receive connector of that server, only of [%s]", from, strings.Join(servers, ", "))
	case len(servers) > 1:
		return "", fmt.Errorf("the files have the receive connectors of %s; choose one of these servers with --from", strings.Join(servers, " and "))
	}
	return strings.Join(servers, ""), nil
}

// hostName is the full name of an Exchange server. Its default connectors carry it.
func (e *Export) hostName(server string) string {
	for _, o := range e.byKind[receiveConnector] {
		if name := strings.ToLower(o.text("Fqdn")); strings.HasPrefix(name, strings.ToLower(server)+".") && mail.CheckDomain(name) == nil {
			return name
		}
	}
	host := convert.Name(cmp.Or(server, "exchange"))
	for _, o := range e.byKind[acceptedDomain] {
		if name := host + "." + parseDomain(o.text("DomainName")).domain; o.is("Default", "true") && mail.CheckDomain(name) == nil {
			return name
		}
	}
	return host + ".invalid"
}

// noteAbsentKinds reports the kinds that every Exchange relay has and the files lack.
func (c *conversion) noteAbsentKinds() {
	for _, k := range []struct{ kind, command, consequence string }{
		{receiveConnector, "Get-ReceiveConnector", "No client gets the rights that it has today."},
		{sendConnector, "Get-SendConnector", "Mail goes straight to the recipients' MX hosts."},
		{acceptedDomain, "Get-AcceptedDomain", "Clients that may not relay cannot send to your domains."},
		{remoteDomain, "Get-RemoteDomain", "Delivery reports are sent to every domain."},
	} {
		if len(c.objects[k.kind]) == 0 {
			c.NotPossible("The "+k.kind+"s", "The files have none. "+k.consequence, "Export "+k.command+" too.")
		}
	}
}

// excuse gives the reason why properties are not needed, whatever their values.
type excuse struct{ properties, why string }

// rest accounts for the properties of an object that no code has read.
func (c *conversion) rest(o *object, excuses ...excuse) {
	left := o.unread()
	for _, e := range excuses {
		var excused []string
		left = slices.DeleteFunc(left, func(p string) bool {
			if among(p, e.properties) {
				excused = append(excused, p)
			}
			return among(p, e.properties)
		})
		if len(excused) > 0 {
			c.NotNeeded(o.setting(excused...), e.why)
		}
	}
	for _, p := range left {
		c.NotPossible(o.setting(p+" = "+o.text(p)), "Postroad has no such setting, and behaves as if it were not set.",
			"Look it up in Microsoft's manual, and check whether a device or a partner depends on it.")
	}
}

// converted records those of the properties that the object has.
func (c *conversion) converted(o *object, into string, properties ...string) {
	if properties = slices.DeleteFunc(properties, func(p string) bool { return o.is(p, "") }); len(properties) > 0 {
		c.Converted(o.setting(properties...), into)
	}
}

// origin is the comment above a converted object, with the administrator's own comment.
func origin(o *object) string {
	return strings.TrimSpace("From the " + o.String() + ".\n" + cmp.Or(o.text("Comment"), o.text("Comments")))
}
