package ondisk

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/fnv"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Key is the identity of a queue. Keys with equal Name are one queue.
type Key struct {
	Destination mail.Destination
	Class       mail.Class
	// Visited lists the routing groups that the messages have passed, the bridgeheads from which a smart host has
	// refused them, and marks. The list is sorted, has no duplicates, and is empty for local delivery.
	Visited []mail.GUID
	// Held is set for deferred delivery (RFC 4865). At the requested time a message moves to the queue without this flag.
	Held bool
	// Hold is [HoldByHand] or the hold of a rule or a block if the messages are frozen. Frozen messages do not expire.
	Hold string
	// Via is the SMTP host ("host:port") to which the messages were redirected, bypassing routing.
	Via string
	// Part separates entries of one message that would otherwise have the same key, because a queue holds a message only
	// once. It is usually 0.
	Part uint8
}

// HoldByHand is the hold of messages that an administrator froze one by one.
const HoldByHand = "hand"

const (
	ruleHold  = "rule/"
	inherited = " (inherited)" // a rule's name cannot contain a space
)

// RuleHold is the hold of a rule, by its name.
func RuleHold(rule string) string { return ruleHold + rule }

// InheritedHold is the hold of a rule that applies to the server from which the mail was taken
// over. It lasts as long as the rule, whichever servers the rule names.
func InheritedHold(rule string) string { return ruleHold + rule + inherited }

// ShownHold is a hold as lists and counts name it, whether it is inherited or not.
func ShownHold(hold string) string { return strings.TrimSuffix(hold, inherited) }

// RuleOf returns the name of the rule behind a hold, or "".
func RuleOf(hold string) string {
	rule, ok := strings.CutPrefix(hold, ruleHold)
	if !ok {
		return ""
	}
	return ShownHold(rule)
}

const blockHold = "block/"

// BlockHold is the hold of a client's block, by its name.
func BlockHold(name string) string { return blockHold + name }

// BlockOf returns the name of the block behind a hold, or "".
func BlockOf(hold string) string {
	if name, ok := strings.CutPrefix(hold, blockHold); ok {
		return name
	}
	return ""
}

// Blocked reports whether a block holds the messages.
func (k Key) Blocked() bool { return BlockOf(k.Hold) != "" }

// maxVisited bounds the groups in a key, because a queue's name has a maximum length. The latest groups are kept, since a
// loop returns to one of those.
const maxVisited = 24

// MaxName is the longest queue name that the spool accepts.
const MaxName = 2048

var ErrName = errors.New("no name of a queue")

// KeyOf is the queue for a target of a message. visited is in the envelope's order.
func KeyOf(d mail.Destination, c mail.Class, visited []mail.GUID) Key {
	if d.Place == mail.PlaceLocal {
		// Local mail needs no routing, so only its priority matters.
		return Key{Destination: mail.Destination{Place: mail.PlaceLocal}, Class: mail.Class{Priority: c.Priority}}
	}
	k := Key{Destination: d, Class: c}
	if len(visited) > maxVisited {
		visited = visited[len(visited)-maxVisited:]
	}
	if len(visited) > 0 {
		k.Visited = slices.Clone(visited)
		slices.SortFunc(k.Visited, compareGUID)
		k.Visited = slices.Compact(k.Visited)
	}
	return k
}

func compareGUID(a, b mail.GUID) int { return slices.Compare(a[:], b[:]) }

// Fields of a name, in order; the last may hold any character.
const (
	fieldPlace = iota
	fieldPriority
	fieldKind
	fieldSize
	fieldVisited
	fieldServer
	fieldConnector
	fieldType
	fieldDomain
	fields
)

// Marks before the place, in this order.
const (
	markHeld       = 'h'
	markRequireTLS = 't'
)

// Name is the key in text, by which the spool stores the queue. Its form may change only with
// the format of the spool.
func (k Key) Name() string {
	b := make([]byte, 0, 64+len(k.Destination.Domain))
	if k.Held {
		b = append(b, markHeld)
	}
	if k.Class.RequireTLS {
		b = append(b, markRequireTLS)
	}
	b = append(b, '0'+byte(k.Destination.Place), '|')
	b = strconv.AppendInt(b, int64(k.Class.Priority), 10)
	b = append(b, '|')
	b = appendOverrides(appendKind(b, k.Class), k)
	b = append(b, '|')
	b = strconv.AppendInt(b, k.Class.Size, 10)
	b = append(b, '|')
	for _, g := range k.Visited {
		b = base64.RawURLEncoding.AppendEncode(b, g[:])
	}
	b = append(b, '|')
	b = appendGUID(b, k.Destination.Server)
	b = append(b, '|')
	b = appendGUID(b, k.Destination.Connector)
	b = append(b, '|')
	b = append(b, url.QueryEscape(k.Destination.Type)...)
	b = append(b, '|')
	return string(append(b, k.Destination.Domain...))
}

// Marks in fieldKind. An ordinary message has none, so its queue has the same name as in release 0.1.0.
const (
	markSystem = 's'
	markSender = '~' // then the sender's IDs in base64
	markBucket = '+' // then the bucket, after those above
	markRules  = '$' // then the require rules in base64
	markPassed = '<' // then the connectors that were passed, in base64
	markHold   = '!' // then the hold in base64
	markVia    = '>' // then the host in base64
	markPart   = '*' // then the part, at the end
)

func appendMarked(b []byte, mark byte, text string) []byte {
	if text == "" {
		return b
	}
	return base64.RawURLEncoding.AppendEncode(append(b, mark), []byte(text))
}

// appendOverrides appends what rules and administrators have decided, and the key's Part.
func appendOverrides(b []byte, k Key) []byte {
	b = appendMarked(b, markRules, string(k.Class.Rules))
	b = appendMarked(b, markPassed, string(k.Class.Passed))
	b = appendMarked(b, markHold, k.Hold)
	b = appendMarked(b, markVia, k.Via)
	if k.Part != 0 {
		b = append(b, markPart)
		b = strconv.AppendUint(b, uint64(k.Part), 10)
	}
	return b
}

// cutOverrides parses the output of appendOverrides into k, and returns the text before it.
func cutOverrides(s string, k *Key) (rest string, err error) {
	s, part, parted := strings.Cut(s, string(markPart))
	if parted {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil {
			return "", err
		}
		k.Part = uint8(n)
	}
	for _, f := range []struct {
		mark rune
		to   *string
	}{{markVia, &k.Via}, {markHold, &k.Hold}, {markPassed, (*string)(&k.Class.Passed)}, {markRules, (*string)(&k.Class.Rules)}} {
		var coded string
		var there bool
		if s, coded, there = strings.Cut(s, string(f.mark)); !there {
			continue
		}
		b, err := base64.RawURLEncoding.DecodeString(coded)
		if err != nil {
			return "", err
		}
		*f.to = string(b)
	}
	return s, nil
}

func appendKind(b []byte, c mail.Class) []byte {
	if c.System {
		b = append(b, markSystem)
	}
	if c.Sender != "" {
		b = append(b, markSender)
		b = base64.RawURLEncoding.AppendEncode(b, []byte(c.Sender))
	}
	if c.Bucket != 0 {
		b = append(b, markBucket)
		b = strconv.AppendUint(b, uint64(c.Bucket), 10)
	}
	return b
}

func parseKind(s string, c *mail.Class) error {
	s, bucket, spread := strings.Cut(s, string(markBucket))
	if spread {
		n, err := strconv.ParseUint(bucket, 10, 8)
		if err != nil {
			return err
		}
		c.Bucket = uint8(n)
	}
	s, sender, listed := strings.Cut(s, string(markSender))
	if listed {
		ids, err := base64.RawURLEncoding.DecodeString(sender)
		if err != nil {
			return err
		}
		if c.Sender = mail.Sender(ids); !c.Sender.Valid() {
			return errors.New("the sender's IDs are out of order")
		}
	}
	c.System = s == string(markSystem)
	return nil
}

func appendGUID(b []byte, g mail.GUID) []byte {
	if g.IsZero() {
		return b
	}
	return hex.AppendEncode(b, g[:])
}

// ParseName is the inverse of [Key.Name].
func ParseName(name string) (Key, error) {
	f := strings.SplitN(name, "|", fields)
	if len(f) != fields {
		return Key{}, fmt.Errorf("queue %q: %w: it has %d fields, not %d", name, ErrName, len(f), fields)
	}
	var k Key
	d, c := &k.Destination, &k.Class
	f[fieldPlace], k.Held = cutMark(f[fieldPlace], markHeld)
	f[fieldPlace], c.RequireTLS = cutMark(f[fieldPlace], markRequireTLS)
	place, err1 := strconv.ParseUint(f[fieldPlace], 10, 8)
	prio, err2 := strconv.ParseInt(f[fieldPriority], 10, 8)
	size, err3 := strconv.ParseInt(f[fieldSize], 10, 64)
	var err4, err5, err6, err7 error
	k.Visited, err4 = parseVisited(f[fieldVisited])
	d.Server, err5 = parseHex(f[fieldServer])
	d.Connector, err6 = parseHex(f[fieldConnector])
	d.Type, err7 = url.QueryUnescape(f[fieldType])
	kind, err8 := cutOverrides(f[fieldKind], &k)
	err9 := parseKind(kind, c)
	if err := errors.Join(err1, err2, err3, err4, err5, err6, err7, err8, err9); err != nil {
		return Key{}, fmt.Errorf("queue %q: %w: %w", name, ErrName, err)
	}
	d.Place = mail.Place(place)
	d.Domain = f[fieldDomain]
	c.Priority = mail.Priority(prio)
	c.Size = size
	// Each queue must have exactly one name, so other spellings are refused.
	if d.Place > mail.PlaceForeign || k.Name() != name {
		return Key{}, fmt.Errorf("queue %q: %w", name, ErrName)
	}
	return k, nil
}

func cutMark(s string, mark byte) (string, bool) {
	if s != "" && s[0] == mark {
		return s[1:], true
	}
	return s, false
}

func parseVisited(s string) ([]mail.GUID, error) {
	const each = 22 // a GUID in base64 without padding
	if len(s)%each != 0 {
		return nil, errors.New("a visited group is cut")
	}
	var out []mail.GUID
	for ; s != ""; s = s[each:] {
		var g mail.GUID
		if _, err := base64.RawURLEncoding.Decode(g[:], []byte(s[:each])); err != nil {
			return nil, err
		}
		out = append(out, g)
	}
	return out, nil
}

func parseHex(s string) (mail.GUID, error) {
	var g mail.GUID
	if s == "" {
		return g, nil
	}
	if len(s) != 2*len(g) {
		return g, errors.New("a GUID has the wrong length")
	}
	_, err := hex.Decode(g[:], []byte(s))
	return g, err
}

// QueueID is the short name that operators use. It follows from the name alone, so it is the
// same after a restart.
func QueueID(name string) string {
	h := fnv.New64a()
	h.Write([]byte(name))
	return strconv.FormatUint(h.Sum64(), 36)
}

// ClassText is the class in an operator's words: "normal, up to 1048576 octets".
func ClassText(c mail.Class) string {
	s := c.Priority.String()
	if c.System {
		s += ", system"
	}
	if c.RequireTLS {
		s += ", REQUIRETLS"
	}
	if c.Size > 0 {
		s += ", up to " + strconv.FormatInt(c.Size, 10) + " bytes"
	}
	if c.Sender != "" {
		s += ", from a listed sender"
	}
	if c.Rules != "" {
		s += ", " + c.Rules.AsRules()
	}
	if c.Bucket > 0 {
		s += ", part " + strconv.Itoa(int(c.Bucket))
	}
	return s
}
