package client

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// mostMatches bounds the matches for which one search looks, and the further matches that it offers.
const mostMatches = 5

// Match is a known thing that a typed text may stand for.
type Match struct {
	// Text finds the mail of the thing as the text of a search.
	Text string
	// Label names the thing within a sentence, such as "the device hall-mfp3".
	Label string
	fit   fit
}

// Completion says what a search has made of a part of a name. It is zero if the text was taken as it is.
type Completion struct {
	Typed string
	// Shown is the match whose mail the answer has.
	Shown *Match
	// Empty has the matches for which nothing was found, and Others has those that were not searched for.
	Empty, Others []Match
	// More says that Others is cut.
	More bool
	// Unread names the lists of known things that could not be read in full.
	Unread []string
	// Back is the time of the oldest mail whose recipients were looked at. It is zero if no older mail is left in the period.
	Back time.Time
}

// Sentence says what was searched for in place of the typed text. It is empty if nothing was.
func (c Completion) Sentence() string {
	var parts []string
	if c.Shown != nil {
		parts = append(parts, fmt.Sprintf("Searched for %s, which fits “%s”.", c.Shown.Label, c.Typed))
	}
	var empty []string
	for _, m := range c.Empty {
		empty = append(empty, m.Label)
	}
	if len(empty) > 0 && c.Shown != nil {
		parts = append(parts, "Nothing was found for "+strings.Join(empty, " or ")+".")
	} else if len(empty) > 0 {
		parts = append(parts, fmt.Sprintf("Searched for “%s” and for %s.", c.Typed, strings.Join(empty, " and ")))
	}
	if !c.Back.IsZero() {
		parts = append(parts, "Recipients were looked up in the mail since "+c.Back.Format("2006-01-02 15:04:05 MST")+
			". For older mail, type the whole address, or let the search end at that time.")
	}
	if len(c.Unread) > 0 {
		parts = append(parts, "More may fit, because not all "+strings.Join(c.Unread, " and ")+" could be read.")
	}
	return strings.Join(parts, " ")
}

// SearchCompleting runs a search, and completes its text if the records have nothing under it. The
// records are indexed by whole names, so it looks the part up among the things that are known, and
// searches for the best matches in turn until one has results. It changes req to the search that gave the answer.
func SearchCompleting(ctx context.Context, conn grpc.ClientConnInterface, req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, Completion, error) {
	c := readNetworks(req)
	m, err := Search(ctx, conn, req)
	if err != nil || !FoundNothing(m) || !mayBePart(req.GetText()) {
		return m, c, err
	}
	c = Completion{Typed: req.GetText()}
	matches := c.knownMatches(ctx, conn, req)
	// A text that is the whole name of something never stands for a longer name.
	best := slices.IndexFunc(matches, func(m Match) bool { return m.fit != matches[0].fit })
	if best < 0 {
		best = len(matches)
	}
	tried := 0
	for ; tried < min(best, mostMatches) && c.Shown == nil; tried++ {
		match := matches[tried]
		if strings.EqualFold(match.Text, c.Typed) {
			continue
		}
		whole := proto.CloneOf(req)
		whole.Text = match.Text
		found, err := Search(ctx, conn, whole)
		if err != nil {
			return nil, c, err
		}
		if FoundNothing(found) {
			c.Empty = append(c.Empty, match)
			continue
		}
		m = found
		c.Shown = &match
		req.Text = match.Text
	}
	c.offer(matches[tried:])
	return m, c, nil
}

// PeopleNamed offers the people whose names fit a text that has found mail by itself, because
// an account or a device may have the name of a person.
func PeopleNamed(ctx context.Context, conn grpc.ClientConnInterface, text string) Completion {
	c := Completion{Typed: text}
	if mayBePart(text) {
		people, _ := knownPeople(ctx, conn, partOf(text)) // the results are right without this offer
		c.offer(ranked(people))
	}
	return c
}

func (c *Completion) offer(matches []Match) {
	c.Others = matches[:min(len(matches), mostMatches)]
	c.More = len(matches) > mostMatches
}

// FoundNothing says whether a search ran to its end without a result.
func FoundNothing(m *trackingv1.SearchResponse) bool {
	return len(m.GetMessages())+len(m.GetEvents()) == 0 && !m.GetLimited()
}

// readNetworks replaces the start of an IPv4 address with its network, in the text and in the client of a search.
func readNetworks(req *trackingv1.SearchRequest) (c Completion) {
	if network, ok := networkOf(req.GetClient()); ok {
		req.Client = network
	}
	if network, ok := networkOf(req.GetText()); ok {
		c = Completion{Typed: req.GetText(), Shown: &Match{Text: network, Label: "the network " + network}}
		req.Text = network
	}
	return c
}

// networkOf reads "10.9.0.", "10.9.0" and "10.9.0.*" as 10.9.0.0/24. A single number needs its dot.
func networkOf(text string) (network string, ok bool) {
	start := strings.TrimRight(strings.TrimSpace(text), ".*")
	octets := strings.Count(start, ".") + 1
	if octets > 3 || !strings.Contains(text, ".") {
		return "", false
	}
	p, err := netip.ParsePrefix(fmt.Sprintf("%s%s/%d", start, strings.Repeat(".0", 4-octets), 8*octets))
	return p.String(), err == nil && p.Addr().Is4()
}

// mayBePart is false of a whole address, an IP address, a network, a pattern and a Message-ID in
// brackets. They name one thing, and the mail of a similar thing would mislead.
func mayBePart(text string) bool {
	text = strings.TrimSpace(text)
	_, notAddress := netip.ParseAddr(text)
	_, domain, _ := strings.Cut(text, "@")
	wholeDomain := strings.Contains(strings.Trim(domain, "."), ".")
	return len(text) > 1 && notAddress != nil && !wholeDomain && !strings.ContainsAny(text, "<>[]*/")
}

// ranked puts the best matches first, and keeps the first of those that would make the same search.
func ranked(matches []Match) []Match {
	slices.SortStableFunc(matches, func(a, b Match) int { return cmp.Compare(b.fit, a.fit) })
	seen := map[string]bool{}
	return slices.DeleteFunc(matches, func(m Match) bool {
		text := strings.ToLower(m.Text)
		again := seen[text]
		seen[text] = true
		return again || m.fit == noFit
	})
}
