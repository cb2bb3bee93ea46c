package protocol

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/postroad/postroad/store/directory"
)

// Keys is the prefix of one organisation's keys; see the package comment
// for what lies below it.
type Keys string

// KeysOf returns the keys of an organisation. An empty name stands for "default".
func KeysOf(organization string) Keys {
	organization = cmp.Or(organization, "default")
	return Keys("/postroad/" + organization + "/")
}

// Objects is the one range in which all objects lie, configuration before recipients, so that one
// watch sees them all and no guard.
func (k Keys) Objects() string    { return string(k) + "object/" }
func (k Keys) Config() string     { return k.Objects() + "config/" }
func (k Keys) Recipients() string { return k.Objects() + "recipient/" }

func (k Keys) Kind(kind string) string {
	if kind == directory.KindRecipient {
		return k.Recipients()
	}
	return k.Config() + kind + "/"
}

func (k Keys) Object(key directory.Key) string { return k.Kind(key.Kind) + key.Name }

// Key is the inverse of object.
func (k Keys) Key(path string) (directory.Key, bool) {
	if name, ok := strings.CutPrefix(path, k.Recipients()); ok {
		return directory.Key{Kind: directory.KindRecipient, Name: name}, true
	}
	rest, ok := strings.CutPrefix(path, k.Config())
	kind, name, found := strings.Cut(rest, "/")
	return directory.Key{Kind: kind, Name: name}, ok && found
}

func (k Keys) Address(a string) string {
	return string(k) + "guard/address/" + directory.AddressKey(a)
}

func (k Keys) GUID(g string) string            { return string(k) + "guard/guid/" + g }
func (k Keys) Homes(server string) string      { return string(k) + "guard/home/" + server + "/" }
func (k Keys) Home(server, name string) string { return k.Homes(server) + name }
func (k Keys) Groups() string                  { return string(k) + "guard/group/" }
func (k Keys) Group(name string) string        { return k.Groups() + name }
func (k Keys) ConfigTouched() string           { return string(k) + "touched/config" }
func (k Keys) GroupsTouched() string           { return string(k) + "touched/groups" }
func (k Keys) Touched() string                 { return string(k) + "touched/objects" }
func (k Keys) Deleted(server string) string    { return string(k) + "deleted/server/" + server }
func (k Keys) Succeeds(identity string) string { return string(k) + "succeeds/" + identity }
func (k Keys) LogEntries() string              { return string(k) + "log/entry/" }
func (k Keys) LogUndo() string                 { return string(k) + "log/undo/" }
func (k Keys) Unconfirmed() string             { return string(k) + "log/unconfirmed" }
func (k Keys) Identity() string                { return string(k) + "identity" }

// History is the key that says who last changed each field of an object. It outlives the object.
func (k Keys) History(key directory.Key) string { return k.Histories() + key.String() }
func (k Keys) Histories() string                { return string(k) + "log/history/" }

// TrustRecord is the key of the organisation's trust record, which lists further authorities
// and withdrawn certificates. The record is no object, so apply, undo and restore cannot take a
// withdrawal back, and versions that do not know the record never read it.
func (k Keys) TrustRecord() string { return string(k) + "trust/record" }

// RemovedAPIKey is the key of the mark that says why the API key with a fingerprint has left its Account.
func (k Keys) RemovedAPIKey(fingerprint string) string {
	return string(k) + "removed/apikey/" + fingerprint
}

// Escrow is the key of the record of the recovery key, and Deposit that of a server's sealed ACME keys.
func (k Keys) Escrow() string               { return string(k) + "recovery/escrow" }
func (k Keys) Deposit(server string) string { return string(k) + "recovery/acme/" + server }

// Ticket says that a permit has been used for an operation. Tickets sort by the end of their permits.
func (k Keys) Ticket(until time.Time, nonce, operation string) string {
	return fmt.Sprintf("%sticket/%012d/%s/%s", k, until.Unix(), nonce, operation)
}

// ExpiredTickets is the range of the tickets whose permits have ended by the clock of every member.
func (k Keys) ExpiredTickets(now time.Time) (from, to string) {
	return string(k) + "ticket/", k.Ticket(now.Add(-24*time.Hour), "", "")
}

// Gap is the key of an event that the view cannot tell, because what was before it is compacted.
func (k Keys) Gap() string { return k.Objects() + "gap" }

// After is the least key behind those of a page.
func After(page []*mvccpb.KeyValue) string { return string(page[len(page)-1].Key) + "\x00" }
