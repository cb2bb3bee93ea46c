package replay

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	"github.com/postroad/postroad/migration/maillog"
	"github.com/postroad/postroad/node/inbound/vserver"
)

// Codes of causes, beside the reasons for which Postroad stops mail.
const (
	codeHost        = "host"
	codeAddress     = "address"
	codeSender      = "sender"
	codeAdditional  = "additional_address"
	codeLocalSender = "local_sender"

	// Why the old server stopped mail.
	codeAccess      = "access"
	codeBlockList   = "block_list"
	codeCallout     = "address_verification"
	codeReverseName = "reverse_name"
	codeContent     = "content"
	codeNames       = "name_check"
	codePolicy      = "policy_service"
	codePregreet    = "pregreet"
	codeSenderMX    = "sender_mx"
	codeQueue       = "not_delivered"
	codeTemporary   = "temporary"

	// What the log lacks.
	codeAccount = "account"
	codeSRS     = "srs"
	codeDNS     = "dns"
	codeEarly   = "no_recipient"
	codeFilter  = "filter"
	codeLogin   = "login_name"
	codeNoRoute = "no_next_hop"
	codePort    = "port"
)

// finding is a verdict with the message that it is about.
type finding struct {
	verdict
	message *maillog.Message
	trial   *trial
	to      string
}

func (f *finding) virtualServer() string {
	if e := f.trial.entrance; e != nil {
		return e.Name
	}
	return ""
}

// lack says what the configuration lacks for mail that trust in its client would let in.
type lack uint8

const (
	lacksOther lack = iota // trust in a client of the site, or the cause is another one
	lacksDomain
	lacksDomainOrAccount
	lacksUserRight
	lacksPublicPort
)

func asksForTrust(code string) bool {
	return code == "relay" || code == "connection_control" || code == reasonNoClient
}

func (f *finding) lack() lack {
	if f.kind != Stopped || !asksForTrust(f.code) {
		return lacksOther
	}
	client := &f.message.Client
	conf := f.trial.server.cluster.conf
	domain := domainOf(f.to)
	ours, _ := conf.Domain(domain)
	foreign := f.code == "relay" && !ours && !vserver.RelaysForAnybody(conf, domain)
	switch {
	case foreign && f.old.Fate == maillog.Delivered:
		return lacksDomain
	case f.code == "relay" && client.SignedIn:
		return lacksUserRight
	case isInSite(client.Addr):
		return lacksOther
	case foreign:
		return lacksDomainOrAccount
	}
	return lacksPublicPort
}

// key is the same for all findings that one change cures.
func (f *finding) key() causeKey {
	k := causeKey{kind: f.kind, code: f.code, lack: f.lack()}
	switch {
	case f.code == codeLocalSender || f.code == codeLogin:
		k.first = f.message.Client.User
	case f.kind == NotJudged:
		k.needsMX = f.needsMX()
	case f.kind == Elsewhere && f.code != codeHost:
		k.first = f.now.rule
	case f.kind == Elsewhere:
		k.first = f.oldWay()
		k.second = way(f.now)
	case f.kind == LetThrough:
		k.fate = f.old.Fate
		k.first = f.virtualServer()
		k.second = f.old.rule
	case f.now.rule != "":
		k.fate, k.first = f.now.Fate, f.now.rule
	case f.code == reasonNoPort || f.code == reasonNoClient:
		k.first = strconv.Itoa(int(f.trial.door.Port()))
	default:
		k.fate = f.now.Fate
		k.first = f.virtualServer()
	}
	return k
}

// oldWay is empty for a host that looks like an MX host, or the same missing setting would be a
// cause of its own for each domain of the Internet. It only sorts differences, and makes none.
func (f *finding) oldWay() string {
	o := f.old
	loggedAsSent := !o.simulated && o.Fate == maillog.Sent
	publicHost := o.Addr.IsGlobalUnicast() && !o.Addr.IsPrivate()
	onSMTPPort := o.Port == 0 || o.Port == 25
	looksLikeMX := !o.ByMX && onSMTPPort && publicHost
	if loggedAsSent && looksLikeMX && !f.now.ByMX {
		return ""
	}
	return way(o)
}

// way names where mail goes, without naming its recipient.
func way(o *outcome) string {
	switch {
	case o.Fate == maillog.Delivered && o.simulated:
		return o.Text
	case o.Fate == maillog.Delivered:
		return "a mailbox or program (" + o.Text + ")"
	case o.ByMX:
		return "the recipient's MX hosts"
	case o.simulated:
		return strings.Join(o.hosts, ", ")
	}
	host := cmp.Or(o.Host, o.Addr.String())
	if o.Port == 0 {
		return host
	}
	return net.JoinHostPort(host, strconv.Itoa(o.Port))
}

func domainOf(address string) string {
	return strings.ToLower(address[strings.LastIndexByte(address, '@')+1:])
}

// subject is what an administrator needs a list of to cure the cause.
func (f *finding) subject() (subject, name string) {
	m := f.message
	if l := f.lack(); l == lacksDomain || l == lacksDomainOrAccount {
		return "domains", domainOf(f.to)
	}
	switch f.code {
	case codeLocalSender, codeLogin:
		return "senders", f.trial.forbidden.address.String()
	case codeDNS:
		return "old hosts", way(f.old)
	case codeHost, reasonNoRoute, codeNoRoute, codeFilter:
		return "domains", domainOf(cmp.Or(f.old.Final, f.to))
	case codeAddress, codeAdditional, codeQueue, reasonUnknown, reasonOther, "recipient_filter":
		return "recipients", f.to
	case codeSender, "send_as", "own_domain", "message_filter", "null_mx", reasonRule, reasonSyntax:
		return "senders", cmp.Or(m.Sender, "<>")
	case "auth_failed", "windows_auth":
		return "accounts", cmp.Or(m.Client.Account, "(not named)")
	}
	return "clients", clientOf(&m.Client)
}

func (f *finding) example() Example {
	m := f.message
	return Example{
		File: m.Place.File, Line: m.Place.Line, Time: m.Time, Client: clientOf(&m.Client), Account: m.Client.Account,
		Sender: m.Sender, Recipient: f.to, Before: f.describe(f.old), After: f.describe(f.now),
	}
}

// describe puts an outcome into words.
func (f *finding) describe(o *outcome) (text string) {
	switch {
	case o == nil:
		return "not known"
	case o.Fate == maillog.Accepted:
		return "accepted"
	case o.Fate == maillog.Sent:
		text = "sent to " + way(o)
	case o.Fate == maillog.Delivered && o.simulated:
		text = o.Text
	case o.Fate == maillog.Delivered:
		text = "delivered to " + way(o)
	default:
		return participle(o.Fate) + ": " + o.Text
	}
	if f.code == codeSender {
		text += " from <" + o.leavesFrom.String() + ">"
	} else if o.forbidden.isReplaced() {
		text += " from <" + cmp.Or(o.leavesFrom, o.forbidden.own).String() + ">"
	}
	if final := cmp.Or(o.leavesTo.String(), o.Final); final != "" && !strings.EqualFold(final, f.to) {
		text += " for <" + final + ">"
	}
	if o.rule != "" {
		return text + ", by MailRule/" + o.rule
	} else if o.connector != "" {
		return text + ", by connector " + o.connector
	}
	return text
}

// participle is the word for a fate that stops mail.
func participle(f maillog.Fate) string {
	switch f {
	case maillog.Bounced:
		return "bounced"
	case maillog.Discarded:
		return "discarded"
	case maillog.Held:
		return "held"
	}
	return "refused"
}
