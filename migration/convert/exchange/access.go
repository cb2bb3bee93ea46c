package exchange

import (
	"slices"
	"strings"

	"go4.org/netipx"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/migration/convert"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// The extended rights of Active Directory that decide what a client may do.
const (
	rightSubmit = "ms-Exch-SMTP-Submit"
	rightRelay  = "ms-Exch-SMTP-Accept-Any-Recipient"
	// rightOwnSender lets a client use a sender in an authoritative domain. The group AnonymousUsers has it.
	rightOwnSender = "ms-Exch-SMTP-Accept-Authoritative-Domain-Sender"
)

// anonymousUser matches NT AUTHORITY\ANONYMOUS LOGON in the languages of Windows, and its SID. It
// must match no account of a domain, whatever that is called.
var anonymousUser = lazyregexp.New(`(?i)^(S-1-5-7|(NT[ -]\pL+|\pL+ NT)\\(\pL+[ -])*(an[oóô]n[iy]m|аноним)[\pL -]*)$`)

// rights are the permissions on one connector.
type rights []*object

func (c *conversion) rightsOn(connector *object) (list rights) {
	for _, p := range c.objects[permission] {
		if p.is("Identity", connector.text("Identity")) {
			list = append(list, p)
		}
	}
	return list
}

// anonymous says whether a right is granted to clients that do not sign in.
func (list rights) anonymous(right string) bool {
	return slices.ContainsFunc(list, func(p *object) bool {
		return p.has("ExtendedRights", right) && !p.is("Deny", "true") && anonymousUser().MatchString(p.text("User"))
	})
}

// denies says whether a right is denied to anybody. A denial wins whomever it names, because the
// export does not say who is in a group.
func (list rights) denies(right string) bool {
	return slices.ContainsFunc(list, func(p *object) bool { return p.has("ExtendedRights", right) && p.is("Deny", "true") })
}

// refusesOwnSenders says whether the right to use our domains was taken from anonymous clients. If the export lacks
// their permissions, the default of Exchange applies.
func (list rights) refusesOwnSenders() bool {
	denied := slices.ContainsFunc(list, func(p *object) bool {
		return p.has("ExtendedRights", rightOwnSender) && p.is("Deny", "true") && anonymousUser().MatchString(p.text("User"))
	})
	return denied || list.anonymous(rightSubmit) && !list.anonymous(rightOwnSender)
}

// noteDenials reports the denied rights that concern SMTP. The others are inherited, and concern mailboxes.
func (c *conversion) noteDenials(connector *object, list rights) {
	for _, p := range list {
		for _, right := range p.list("ExtendedRights") {
			if p.is("Deny", "true") && strings.HasPrefix(strings.ToLower(right), "ms-exch-smtp-") {
				c.NotPossible("The denial of "+right+" to "+p.text("User")+" on "+connector.String(),
					"Postroad has no rights for single users. A denied right to submit or to relay stops anonymous "+
						"relay for all clients of the connector. Anonymous clients keep a denial to use your domains as sender, and other denials have no effect.",
					"Check relay, authentication and senderPolicy of the virtual server.")
			}
		}
	}
}

// access converts who may send over a connector, and who may relay.
func (c *conversion) access(o *object, v *directoryv1.VirtualServer, name string, clients *netipx.IPSet) error {
	rights := c.rightsOn(o)
	secured := o.has("AuthMechanism", "ExternalAuthoritative") && o.has("PermissionGroups", "ExchangeServers")
	anonymous := secured || o.has("PermissionGroups", "AnonymousUsers") || rights.anonymous(rightSubmit) && !rights.denies(rightSubmit)
	custom := o.has("PermissionGroups", "Custom")
	if secured {
		c.secured = append(c.secured, name)
	}
	c.noteDenials(o, rights)
	switch {
	case rights.denies(rightRelay), rights.denies(rightSubmit):
	case secured || anonymous && rights.anonymous(rightRelay):
		networks, err := convert.Relay(o.setting("RemoteIPRanges"), clients)
		if err != nil {
			return err
		}
		v.Relay = &directoryv1.RelayPolicy{Networks: networks}
		c.Converted("The right to relay on "+o.String(), "the clients of "+name+" may relay")
	case custom && len(rights) == 0:
		c.NotPossible("The permissions of "+o.String(),
			"It has permissions of its own, which usually let its clients relay. The files lack them, so these clients may not relay.",
			"Export `Get-ReceiveConnector | Get-ADPermission | Where-Object ExtendedRights` too.")
	case custom:
		c.NotPossible("The permissions of "+o.String(),
			"It has permissions of its own, but they do not let anonymous clients relay. Only that right is converted.",
			"Compare them with those of a default connector, and look for refused devices with `postroadctl replay`.")
	}

	users := (o.has("PermissionGroups", "ExchangeUsers") || custom) && (o.has("AuthMechanism", "BasicAuth") || o.has("AuthMechanism", "Integrated"))
	passwords := users && o.has("AuthMechanism", "BasicAuth")
	a := &directoryv1.ServerAuthentication{Required: !anonymous, NoBasic: !passwords, BasicInClear: passwords && !o.has("AuthMechanism", "BasicAuthRequireTLS")}
	if users {
		a.Windows = c.windows(o)
	}
	if v.Relay != nil && a.NoBasic && a.Windows == nil && len(v.Clients) > 0 {
		v.Preset = directoryv1.Preset_PRESET_RELAY // it says the same with one list to maintain
		v.Relay = nil
	} else if a.Required || a.NoBasic || a.BasicInClear || a.Windows != nil {
		v.Authentication = a
	}
	c.KeepSenderChecks(v, rights.refusesOwnSenders())
	c.converted(o, "authentication of "+name, "AuthMechanism", "PermissionGroups")
	if users {
		c.noteUsers(o, a)
	}
	if o.has("PermissionGroups", "Partners") {
		c.NotPossible("The group Partners of "+o.String(), "Partners are not recognised by their certificate.",
			"Give them a virtual server with their addresses in clients, and tls.required.")
	}
	if mechanisms := o.text("AuthMechanism"); mechanisms != "" && !passwords && !strings.Contains(mechanisms, "Tls") && !o.is("RequireTLS", "true") {
		c.NotNeeded("The absence of Tls from "+o.setting("AuthMechanism"),
			"Postroad offers STARTTLS, which other nodes need. If a device fails at it, add STARTTLS to protocol.without, or set oldDevices.tls.")
	}
	return nil
}
