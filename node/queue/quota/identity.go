package quota

import (
	"net/netip"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Identity names a client: one letter for its kind, and then its account or address. It is stored, and told to other servers.
type Identity string

// Kinds of Identity.
const (
	byAccount = "a"
	byHost    = "h"
	bySystem  = "s"
)

// Client is the hash of an [Identity], which is small enough for every entry. Zero means that it is not known yet.
// Two clients with the same hash share their turns. The upper half is zero, or a [Mailbox]; see [Client.Through].
type Client uint64

// Mailbox is the hash of a sending mailbox's address. Zero means that it is not known. Two mailboxes with the same hash share their limits.
type Mailbox uint32

// MailboxOf returns the hash of an address in lower case.
func MailboxOf(address string) Mailbox { return Mailbox(hashClient("", address)) }

// Through returns the client's mail that leaves through a mailbox. It has lanes of its own.
func (c Client) Through(m Mailbox) Client { return c.Whole() | Client(m)<<32 }

// Whole undoes [Client.Through].
func (c Client) Whole() Client { return Client(uint32(c)) }

// Mailbox returns the argument of [Client.Through].
func (c Client) Mailbox() Mailbox { return Mailbox(c >> 32) }

// NoClient stands for the client of a message whose envelope cannot be read.
const NoClient Client = 1

// origin returns the client of a message: its account, or else the address from which it entered the organisation. All
// reports count as one client, and so does all other mail that did not come over the network.
func origin(env *mail.Envelope) (kind, name string) {
	switch {
	case env.System:
		return bySystem, ""
	case env.Account != "":
		return byAccount, env.Account
	}
	return byHost, env.Source().Client
}

// IdentityOf returns the client of a message.
func IdentityOf(env *mail.Envelope) Identity {
	kind, name := origin(env)
	return Identity(kind + name)
}

// ClientOf returns the hash of a message's client, and allocates nothing.
func ClientOf(env *mail.Envelope) Client { return hashClient(origin(env)) }

// Client returns the hash of the identity.
func (who Identity) Client() Client { return hashClient(who.parts()) }

func hashClient(kind, name string) Client {
	const offset, prime = 2166136261, 16777619 // FNV-1a, written out because hash/fnv would allocate
	h := uint32(offset)
	for _, part := range [...]string{kind, name} {
		for i := range len(part) {
			h = (h ^ uint32(part[i])) * prime
		}
	}
	return max(Client(h), NoClient+1)
}

func (who Identity) parts() (kind, name string) {
	n := min(len(who), 1)
	return string(who[:n]), string(who[n:])
}

// Source returns the client's account, or else its IP address. Reports and local programs have neither.
func (who Identity) Source() (account string, address netip.Addr) {
	kind, name := who.parts()
	if kind == byAccount {
		return name, address
	}
	address, _ = netip.ParseAddr(name)
	return "", address
}

// String names the client for people.
func (who Identity) String() string {
	switch kind, name := who.parts(); {
	case kind == bySystem:
		return "Postroad's reports"
	case kind == byAccount:
		return "Account " + name
	case name == "":
		return "local programs"
	default:
		return name
	}
}

// Filter selects the messages of the client and of no other, in the language of package filter.
func (who Identity) Filter() string {
	kind, name := who.parts()
	_, notAddress := netip.ParseAddr(name)
	switch {
	case kind == bySystem:
		return "submitter = system"
	case kind == byAccount:
		return `account = "` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(name) + `" and submitter != system`
	case notAddress != nil:
		return "submitter = local and not (client = 0.0.0.0/0 or client = ::/0)"
	}
	return "client = " + name + ` and account = "" and submitter != system`
}
