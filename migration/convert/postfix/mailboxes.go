package postfix

import (
	"cmp"
	"maps"
	"net"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/outbound/hostusers"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// convertMailboxes chooses the server's store for the mailboxes that Postfix's local program filled.
func (r *recipients) convertMailboxes() {
	if len(r.localDomains()) == 0 && !r.stores["local"] {
		return
	}
	server := r.ServerSpec()
	if r.classes.of(r.host) != foreign && !strings.EqualFold(server.Fqdn, r.host) && !slices.Contains(server.FormerNames, r.host) {
		server.FormerNames = append(server.FormerNames, r.host)
		r.main.converted("myhostname", "formerNames of the Server, so that addresses with a tag still work at that name")
	}
	transport, next, _ := strings.Cut(r.main.get("mailbox_transport"), ":")
	address := "unix:" + hostusers.Socket
	r.fillsMailboxes = r.stores["local"] && transport == ""
	switch {
	case !r.stores["local"]:
		return
	case len(r.stores) > 1:
		r.main.notPossible("mydestination", "A server has one store, so the mail of the host's users goes where that of the virtual mailboxes goes.",
			"Let Dovecot serve both kinds of users, and set localDelivery of the Server to its LMTP socket.")
		return
	case transport == "":
	default:
		s := r.source.service(transport, "unix")
		if s != nil && s.command == "pipe" {
			next = cmp.Or(next, r.host)
		}
		if address = r.storeAddress(s, next); address == "" {
			return // parameters.txt reports it
		}
		r.main.converted("mailbox_transport", "localDelivery of the Server, which names each user by the first address of the Recipient")
		if r.main.get("local_recipient_maps") == "" && !r.hasFallback() {
			r.main.notPossible("local_recipient_maps", "Only the mail store knows its users, so mail is refused for those who are no users of the host.",
				"Add them with `postroadctl import-recipients`.")
		}
		for _, name := range slices.Concat(slices.Sorted(maps.Keys(r.aliasCommands)), slices.Sorted(maps.Keys(r.userCommands))) {
			r.NotPossible("the command for "+name, "The mail goes to the LMTP server instead.", "Let a Sieve script run the command.")
		}
	}
	for _, o := range r.existing {
		if o.GetRecipient().GetMailbox().GetHomeServer() == r.Server() && server.GetLocalDelivery().GetLmtp().GetAddress() != address {
			r.NotPossible("The store for the host's users", "The server has other mailboxes and only one store, so the users' mail goes into that store.",
				"If all its mailboxes are users of the host, set localDelivery.lmtp.address of the Server to "+address+".")
			return
		}
	}
	server.LocalDelivery = &directoryv1.LocalDelivery{Store: &directoryv1.LocalDelivery_Lmtp{Lmtp: &directoryv1.LMTP{Address: address}}}
}

// usersConfig says where postroad-local puts the mail of the host's users.
func (r *recipients) usersConfig() hostusers.Config {
	config := hostusers.Config{Command: r.main.get("mailbox_command"), Commands: r.userCommands, Aliases: r.aliasCommands, AliasUsers: r.aliasUsers,
		TagSeparators: strings.ReplaceAll(r.main.get("recipient_delimiter"), "+", "")}
	home, spool := r.main.get("home_mailbox"), r.main.get("mail_spool_directory")
	if home != "" {
		config.Mailbox = "~/" + home
	} else if strings.HasSuffix(spool, "/") {
		config.Mailbox = spool + "%u/"
	} else if spool != "/var/mail" {
		config.Mailbox = spool + "/%u"
	}
	for _, t := range r.main.lookupTables("mailbox_command_maps") {
		for _, u := range r.source.host.Users {
			if e, command := t.get(u.Name, true); e != nil {
				r.userCommands[u.Name] = cmp.Or(r.userCommands[u.Name], command)
			}
		}
	}
	r.main.convertedIfSet(hostusers.ConfigFile, "home_mailbox", "mail_spool_directory", "mailbox_command")
	if r.source.collected {
		r.main.convertedIfSet(hostusers.ConfigFile, "mailbox_command_maps")
	} else if r.main.changed("mailbox_command_maps") {
		r.main.notPossible("mailbox_command_maps", "The users of the host are not in Postfix's files.", r.source.missingFile())
	}
	return config
}

// configureAgent writes the file of `postroad local-delivery`.
func (r *recipients) configureAgent() {
	var config hostusers.Config
	if r.fillsMailboxes {
		config = r.usersConfig()
	} else if len(r.transports) == 0 {
		return
	}
	step := "Run `systemctl enable --now postroad-local` on " + r.Server() + ", which delivers to the users of that host. " +
		"Mail waits until the service runs and the user exists there."
	config.Transports = r.transports
	if len(r.transports) > 0 {
		step += " The host also needs the programs, the mailboxes and the users of the service's transports."
	}
	if limit := r.main.number("message_size_limit"); limit == 0 || limit > hostusers.DefaultMaxMessageSize/2 {
		config.MaxMessageSize = cmp.Or(2*limit, 1<<40) // the header grows on the way
	}
	if text, _ := yaml.Marshal(config); string(text) != "{}\n" { // strings cannot fail
		r.Files[path.Base(hostusers.ConfigFile)] = string(text)
		step += " The service needs the file " + hostusers.ConfigFile + ", which the converter has written next to the folder of --passwords."
	}
	r.Step(step)
}

// dovecotLDA matches the arguments of a pipe that delivers to the recipient's own mailbox in Dovecot.
var dovecotLDA = lazyregexp.New(`argv=\S*dovecot/(deliver|dovecot-lda) .*-d \$\{?(recipient|user\}@\$\{(domain|nexthop))`)

// storeAddress is the LMTP address that takes the place of a transport, or empty.
func (c *converter) storeAddress(s *service, next string) string {
	switch {
	case s == nil:
	case s.command == "lmtp":
		s.used = true
		return view{c, s}.lmtpAddress(next)
	case s.command == "pipe":
		return c.pipeAddress(s, next)
	}
	return ""
}

// lmtpAddress converts the next hop of an LMTP transport. It is empty if Postroad cannot reach that.
func (v view) lmtpAddress(next string) string {
	socket, isSocket := strings.CutPrefix(next, "unix:")
	switch {
	case !isSocket:
		host, port, err := net.SplitHostPort(strings.TrimPrefix(next, "inet:"))
		if err != nil {
			host = strings.Trim(strings.TrimPrefix(next, "inet:"), "[]")
			port = v.get("lmtp_tcp_port")
		}
		if port = cmp.Or(portNumber(port), map[string]string{"lmtp": "24"}[port]); port == "" || smartHost(host) == "" {
			return ""
		}
		return net.JoinHostPort(host, port)
	case strings.Contains(socket, "private/dovecot"): // only Postfix may enter that folder, but Dovecot has a socket for all
		socket = "/run/dovecot/lmtp"
	case strings.HasPrefix(strings.TrimPrefix(socket, "/"), "private/") || strings.Contains(socket, "postfix/private/"):
		v.Step("Only Postfix can reach the LMTP socket " + socket + ". Let its server also listen on /run/postroad-" + path.Base(socket) + ".")
		socket = "/run/postroad-" + path.Base(socket)
	case !path.IsAbs(socket):
		socket = path.Join(v.get("queue_directory"), socket)
	}
	v.Step("The user postroad on " + v.Server() + " must be able to use the LMTP socket " + socket + ". `postroadctl doctor` checks that.")
	return "unix:" + socket
}

// gatewayName calls a connector after its transport of postroad-local.
func gatewayName(address string) string {
	if name, ok := strings.CutPrefix(address, "unix:"+hostusers.TransportSocket(hostusers.Socket, "")); ok {
		return name
	}
	return "lmtp"
}

// addGateway makes a connector of a route that leads to an LMTP server.
func (r *routes) addGateway(route *route) {
	spec := &directoryv1.ForeignConnector{Gateway: &directoryv1.ForeignConnector_Lmtp{Lmtp: &directoryv1.LMTP{Address: route.lmtp}}}
	for _, p := range route.patterns {
		spec.AddressSpaces = append(spec.AddressSpaces, &directoryv1.AddressSpace{Pattern: p})
	}
	route.name = r.Add(gatewayName(route.lmtp), "From "+strings.Join(route.by, " and ")+".", spec)
	for _, p := range route.patterns {
		switch {
		case !route.open:
		case p[0] == '*' || r.isHostName(p):
			spec.AllowRelay = true
			r.main.converted(r.opener(p), "allowRelay of a connector, for the names that a recipient policy cannot list")
		default:
			r.router.gatewayDomains[p] = true
		}
	}
	for _, by := range route.by {
		r.main.converted(by, "connectors")
	}
}
