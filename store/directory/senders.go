package directory

import (
	"errors"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// SenderKind tells what an entry of a connector's sender lists means.
type SenderKind uint8

// Kinds of entries.
const (
	SenderNull      SenderKind = iota // "<>": the null reverse path
	SenderAddress                     // "x@example.com"
	SenderDomain                      // "@example.com": that domain
	SenderBelow                       // "@*.example.com": the domains below it
	SenderRecipient                   // the name of a Recipient; of a group: its members
)

// Sender is one entry of senders, acceptFrom or rejectFrom.
type Sender struct {
	Kind SenderKind
	// Value is an AddressKey, a DomainKey or a name.
	Value string
}

// Key is the entry in a form that equal entries share.
func (s Sender) Key() string { return string('0'+rune(s.Kind)) + s.Value }

// ID is a number for the entry, to compare only. It depends on the entry alone, so that
// queues on disk and other nodes mean the same by it; that of the null reverse path is 0.
func (s Sender) ID() uint64 {
	if s.Kind == SenderNull {
		return 0
	}
	h := fnv.New64a()
	h.Write([]byte(s.Key()))
	return h.Sum64() | 1
}

// ParseSender reads an entry. "Recipient/NAME" is taken for names that look
// like addresses.
func ParseSender(text string) (Sender, error) {
	if name, ok := strings.CutPrefix(text, KindRecipient+"/"); ok {
		return named(name)
	}
	text = AddressPattern(text)
	at := strings.LastIndexByte(text, '@')
	switch {
	case text == "<>":
		return Sender{Kind: SenderNull}, nil
	case strings.HasPrefix(text, "@*."):
		return Sender{SenderBelow, DomainKey(text[3:])}, mail.CheckDomain(text[3:])
	case at == 0:
		return Sender{SenderDomain, DomainKey(text[1:])}, mail.CheckDomain(text[1:])
	case at > 0:
		if err := checkAddress(text); err != nil {
			return Sender{}, err
		}
		return Sender{SenderAddress, AddressKey(text)}, nil
	}
	return named(text)
}

func named(name string) (Sender, error) {
	if !ValidName(name) {
		return Sender{}, errors.New("no name of a Recipient")
	}
	return Sender{SenderRecipient, name}, nil
}

// SendersNamed are the names of the recipients in a connector's sender lists.
func SendersNamed(o *directoryv1.Object) []string {
	s := connectorOf(o)
	if s == nil {
		return nil
	}
	return namesAmong(s.GetRestrictions().GetAcceptFrom(), s.GetRestrictions().GetRejectFrom())
}

// namesAmong are the entries of sender lists that name recipients.
func namesAmong(lists ...[]string) (names []string) {
	for _, list := range lists {
		for _, text := range list {
			if e, err := ParseSender(text); err == nil && e.Kind == SenderRecipient {
				names = append(names, e.Value)
			}
		}
	}
	return names
}

// SenderLists index the sender lists of all connectors. The zero value has none.
type SenderLists struct {
	// Lists has each list of each connector once, those that reject first.
	Lists [][]uint64

	entries    map[string]uint64 // by Sender.Key
	recipients bool
	reserved   ReservedLists
}

// SenderLists of the configuration; they must not be changed.
func (c *Configuration) SenderLists() *SenderLists { return &c.senderLists }

func (c *Configuration) deriveSenderLists() {
	var reject, accept [][]uint64
	for _, e := range c.connectors.list {
		r := e.Spec.GetRestrictions()
		reject = c.senderLists.add(reject, r.GetRejectFrom())
		accept = c.senderLists.add(accept, r.GetAcceptFrom())
	}
	var reserved [][]uint64
	for _, e := range c.smtpConnectors.list {
		reserved = c.senderLists.addReservations(reserved, e.Spec)
		c.senderLists.reserved.add(e.Spec)
	}
	c.senderLists.Lists = slices.Concat(reject, reserved, accept)
}

func (l *SenderLists) add(to [][]uint64, list []string) [][]uint64 {
	if len(list) == 0 {
		return to
	}
	if l.entries == nil {
		l.entries = make(map[string]uint64)
	}
	for _, e := range senders(list) {
		l.entries[e.Key()] = e.ID()
		l.recipients = l.recipients || e.Kind == SenderRecipient
	}
	return append(to, SenderIDs(list))
}

// SenderIDs are the IDs of a list's entries. An entry that cannot be read matches nobody.
func SenderIDs(list []string) []uint64 {
	var ids []uint64
	for _, e := range senders(list) {
		ids = append(ids, e.ID())
	}
	return ids
}

func senders(list []string) []Sender {
	var all []Sender
	for _, text := range list {
		if e, err := ParseSender(text); err == nil {
			all = append(all, e)
		}
	}
	return all
}

// Empty says whether no connector has a list.
func (l *SenderLists) Empty() bool { return len(l.Lists) == 0 }

// Recipients says whether a list names a recipient of the directory.
func (l *SenderLists) Recipients() bool { return l.recipients }

// Address gives the entries that name an address, in the form of [AddressKey],
// or its domain.
func (l *SenderLists) Address(key string) []uint64 {
	ids := l.named(nil, Sender{SenderAddress, key})
	domain := key[strings.LastIndexByte(key, '@')+1:]
	ids = l.named(ids, Sender{SenderDomain, domain})
	for {
		_, above, ok := strings.Cut(domain, ".")
		if !ok {
			return ids
		}
		domain = above
		ids = l.named(ids, Sender{SenderBelow, domain})
	}
}

// Recipient gives the entries that name a recipient itself.
func (l *SenderLists) Recipient(name string) []uint64 {
	return l.named(nil, Sender{SenderRecipient, name})
}

func (l *SenderLists) named(ids []uint64, e Sender) []uint64 {
	if id, ok := l.entries[e.Key()]; ok {
		return append(ids, id)
	}
	return ids
}

func priorities() []string { return []string{"low", "normal", "high"} }

func (c *checker) restrictions(r *directoryv1.Restrictions) {
	c.notNegative("restrictions.maxMessageSize", r.GetMaxMessageSize())
	for i, p := range r.GetPriorities() {
		if !slices.Contains(priorities(), p) {
			c.failf(item("restrictions.priorities", i), "is %q, must be low, normal or high; correct it", p)
		}
	}
	if r.GetNoSystemMessages() && r.GetNoUserMessages() {
		c.failf("restrictions", "let no message pass; remove noSystemMessages or noUserMessages, or set disabled")
	}
	c.senders("restrictions.acceptFrom", r.GetAcceptFrom())
	c.senders("restrictions.rejectFrom", r.GetRejectFrom())
	for i, s := range r.GetRejectFrom() {
		if slices.Contains(r.GetAcceptFrom(), s) {
			c.warnf(item("restrictions.rejectFrom", i), "%s is in acceptFrom as well; rejectFrom wins, remove it from one", s)
		}
	}
}

func (c *checker) senders(field string, list []string) {
	seen := make(map[string]bool, len(list))
	for i, text := range list {
		at := item(field, i)
		e, err := ParseSender(text)
		if err != nil {
			c.failf(at, "is %q: %v; write x@example.com, @example.com, @*.example.com, <> or the name of a Recipient", text, err)
			continue
		}
		if seen[e.Key()] {
			c.failf(at, "%s is named twice; remove one", text)
		}
		seen[e.Key()] = true
		if e.Kind == SenderRecipient && c.find != nil {
			_, exists := c.find(e.Value)
			c.references(at, KindRecipient, e.Value, exists)
		}
	}
}

// shares checks how a connector spreads its mail.
func (c *checker) shares(weight int32, list []*directoryv1.BridgeheadWeight, bridgeheads ...string) {
	c.oneToHundred("weight", weight)
	seen := make(map[string]bool, len(list))
	for i, w := range list {
		at := item("bridgeheadWeights", i)
		c.oneToHundred(at+".weight", w.GetWeight())
		switch {
		case !c.references(at+".server", KindServer, w.GetServer(), c.servers[w.GetServer()] != nil):
		case !slices.Contains(bridgeheads, w.GetServer()):
			c.failf(at+".server", "Server/%s is no bridgehead of the connector; name one of its bridgeheads", w.GetServer())
		case seen[w.GetServer()]:
			c.failf(at+".server", "Server/%s is named twice; remove one", w.GetServer())
		}
		seen[w.GetServer()] = true
	}
}
