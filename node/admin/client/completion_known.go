package client

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/grpc"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// Bounds of the lists in which a part is looked up. They are the most that a node gives.
const (
	knownObjects = 1000
	knownSenders = 5000
	sendersSince = 48 * time.Hour
	knownWithin  = 10 * time.Second
)

// fit says how well a name fits a typed text.
type fit int

const (
	noFit fit = iota
	insideWord
	startOfWord
	wholeWord
	wholeName
)

// part is a typed text in lower case, as its words.
type part []string

func partOf(text string) part { return strings.Fields(strings.ToLower(text)) }

func (p part) String() string { return strings.Join(p, " ") }

// fits says how well the names of one thing fit. Each word must be in one of them, and the worst word decides.
func (p part) fits(names ...string) fit {
	if slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, p.String()) }) {
		return wholeName
	}
	all := strings.ToLower(strings.Join(names, " "))
	worst := wholeWord
	for _, word := range p {
		worst = min(worst, fitOfWord(all, word))
	}
	return worst
}

// fitOfWord wants three characters for a fit inside a word. A word with a dot is never looked for
// there, or else one domain would stand for another.
func fitOfWord(text, word string) (best fit) {
	inWord := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	for from := 0; ; from++ {
		i := strings.Index(text[from:], word)
		if i < 0 {
			return best
		}
		from += i
		starts := !inWord(utf8.DecodeLastRuneInString(text[:from]))
		switch {
		case starts && !inWord(utf8.DecodeRuneInString(text[from+len(word):])):
			return wholeWord
		case starts:
			best = startOfWord
		case utf8.RuneCountInString(word) > 2 && !strings.Contains(word, "."):
			best = max(best, insideWord)
		}
	}
}

// knownMatches asks for all lists at once, and then for recent recipients if no person fits. Among equal fits, the names that an administrator has
// given come before the names that clients have chosen.
func (c *Completion) knownMatches(ctx context.Context, conn grpc.ClientConnInterface, req *trackingv1.SearchRequest) []Match {
	ctx, cancel := context.WithTimeout(ctx, knownWithin)
	defer cancel()
	p := partOf(req.GetText())
	var people, accounts, devices, greeted, senders, recipients []Match
	whole := [5]bool{4: true}
	var wg sync.WaitGroup
	wg.Go(func() { people, whole[0] = knownPeople(ctx, conn, p) })
	wg.Go(func() { devices, greeted, whole[1] = knownDevices(ctx, conn, p) })
	wg.Go(func() { accounts, whole[2] = knownAccounts(ctx, conn, p) })
	wg.Go(func() { senders, whole[3] = recentSenders(ctx, conn, p, req) })
	wg.Wait()
	if people = ranked(people); len(people) == 0 {
		pages := arrivalPages
		if len(ranked(slices.Concat(devices, accounts, senders, greeted))) > 0 {
			pages = 1
		}
		recipients, c.Back, whole[4] = recentRecipients(ctx, conn, p, req, pages)
	}
	for i, list := range []string{"people", "devices", "accounts", "senders", "recipients"} {
		if !whole[i] {
			c.Unread = append(c.Unread, list)
		}
	}
	return ranked(slices.Concat(people, devices, accounts, senders, greeted, recipients))
}

func objectsWith(ctx context.Context, conn grpc.ClientConnInterface, kind string, p part) (found []*directoryv1.Object, whole bool) {
	m, err := Page(ctx, knownWithin, conn, kind, &directoryv1.Page{Search: p.String(), Limit: knownObjects})
	found = m.GetPart().GetObjects()
	return found, err == nil && len(found) < knownObjects
}

// knownPeople leaves out the domains of addresses unless the text has an @, or else a domain would name everybody.
func knownPeople(ctx context.Context, conn grpc.ClientConnInterface, p part) (matches []Match, whole bool) {
	found, whole := objectsWith(ctx, conn, directory.KindRecipient, p)
	for _, o := range found {
		r := o.GetRecipient()
		names := append([]string{o.GetMetadata().GetName()}, r.GetAddresses()...)
		if !strings.Contains(p.String(), "@") {
			for i, name := range names {
				names[i], _, _ = strings.Cut(name, "@")
			}
		}
		if address := directory.PrimaryKey(r); address != "" {
			label := cmp.Or(r.GetDisplayName(), o.GetMetadata().GetName()) + " (" + address + ")"
			names = append(names, r.GetDisplayName())
			bySurname := min(p.fits(r.GetPerson().GetGivenName(), r.GetPerson().GetSurname()), wholeWord)
			matches = append(matches, Match{address, label, max(p.fits(names...), bySurname)})
		}
	}
	return matches, whole
}

func knownAccounts(ctx context.Context, conn grpc.ClientConnInterface, p part) (matches []Match, whole bool) {
	found, whole := objectsWith(ctx, conn, directory.KindAccount, p)
	for _, o := range found {
		if o.GetAccount() != nil {
			matches = append(matches, p.named("account", o.GetMetadata().GetName()))
		}
	}
	return matches, whole
}

func (p part) named(noun, name string) Match {
	return Match{name, "the " + noun + " " + name, p.fits(name)}
}

// knownDevices returns the devices whose name or note fits, and apart from them the clients whose
// name in EHLO or whose last sender fits. Those include the clients that were refused.
func knownDevices(ctx context.Context, conn grpc.ClientConnInterface, p part) (devices, greeted []Match, whole bool) {
	m, err := trackingv1.NewDeviceServiceClient(conn).ListDevices(ctx, &trackingv1.ListDevicesRequest{})
	client := func(device, address, hello, sender string) {
		match := Match{address, "the client " + address, min(p.fits(hello), wholeWord)} // no stranger's name outranks one of ours
		if device != "" {
			match.Text, match.Label = device, "the device "+device
		}
		if match.fit != noFit {
			match.Label += " (EHLO " + hello + ")"
			greeted = append(greeted, match)
		}
		if sent := p.named("sender", sender); sent.fit != noFit && isSender(sender) {
			greeted = append(greeted, sent)
		}
	}
	for _, d := range m.GetDevices() {
		match := p.named("device", d.GetName())
		match.fit = max(match.fit, min(p.fits(d.GetName(), d.GetNote()), wholeWord))
		devices = append(devices, match)
	}
	for _, d := range slices.Concat(m.GetDevices(), m.GetUnnamed()) {
		client(d.GetName(), cmp.Or(d.GetAddresses()...), d.GetSent().GetHello(), d.GetSent().GetSender())
	}
	for _, c := range m.GetRefused() {
		client(c.GetDevice(), c.GetAddress(), c.GetHello(), c.GetSender())
	}
	return devices, greeted, err == nil && len(m.GetMissing()) == 0
}

// recentSenders reads the counts of `postroadctl top`, the busiest first. They also have the
// accounts that an LDAP directory or Dovecot keeps.
func recentSenders(ctx context.Context, conn grpc.ClientConnInterface, p part, req *trackingv1.SearchRequest) (matches []Match, whole bool) {
	const accounts, senders = trackingv1.TopTableKind_TOP_TABLE_KIND_ACCOUNTS, trackingv1.TopTableKind_TOP_TABLE_KIND_SENDERS
	m, err := trackingv1.NewTopServiceClient(conn).Top(ctx, &trackingv1.TopRequest{Seconds: int64(sendersSince.Seconds()), Limit: knownSenders,
		Tables: []trackingv1.TopTableKind{accounts, senders}, AllNodes: req.GetAllNodes(), Node: req.GetNode()})
	whole = err == nil && len(m.GetMissing()) == 0
	for _, t := range m.GetTables() {
		whole = whole && !t.GetMore()
		for _, row := range t.GetRows() {
			if t.GetKind() == accounts {
				matches = append(matches, p.named("account", row.GetName()))
			} else if t.GetKind() == senders && isSender(row.GetName()) {
				matches = append(matches, p.named("sender", row.GetName()))
			}
		}
	}
	return matches, whole
}

// isSender is false of the null sender, and of an address that the counts have cut.
func isSender(text string) bool {
	return strings.Contains(text, "@") && !strings.HasSuffix(text, "...")
}
