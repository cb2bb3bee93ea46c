package stories

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// These are the claims that an administrator reads in a headline or an alert.
var (
	claimsUse   = regexp.MustCompile(`(?:[Mm]ail is using|Outbound mail uses) (the backup connector|the connectors?|the smart host) (exit\w+(?:\S* and exit\w+)*)`)
	claimsRoute = regexp.MustCompile(`([Mm]ail|Outbound mail) is routed to the (?:backup )?connectors? (exit\d(?: (?:or|and) exit\d)*)(, which has a problem)?`)
	claimsAge   = regexp.MustCompile(`Last sent: under (\d+) minute`)
	claimsCount = regexp.MustCompile(`Outbound mail uses (\d+) connectors`)
	claimsWell  = regexp.MustCompile(`All is well|Nothing is broken|No fault was found`)
	exitNames   = regexp.MustCompile(`exit\db?`)
)

// lately is how long a delivery may stand for the present although later mail of its kind has gone elsewhere.
const lately = 3 * time.Minute

// judgeStatus returns the first fault of any screen.
func (h *history) judgeStatus() error {
	for _, s := range h.screens {
		for _, err := range []error{h.judgeUse(s.headline(), s.at), h.judgeRoute(s), h.judgeOmission(s), h.judgeLevel(s)} {
			if err != nil {
				return fmt.Errorf("status at %s %w: %s", seconds(s.at), err, s.headline())
			}
		}
	}
	return nil
}

// judgeUse checks that each connector or host that is said to carry mail does so.
func (h *history) judgeUse(text string, at time.Duration) error {
	current := h.deliveries(at-lately, at)
	for _, f := range h.latestOfEachKind(at) {
		current = append(current, f)
	}
	for _, claim := range claimsUse.FindAllStringSubmatch(text, -1) {
		if h.inOutage(at) {
			return fmt.Errorf("says that mail is sent, while all is stuck or fails")
		}
		for _, name := range exitNames.FindAllString(claim[2], -1) {
			proves := func(f fate) bool {
				switch claim[1] {
				case "the smart host":
					return f.host == name
				case "the backup connector":
					return f.connector() == name && (f.message < 0 || h.isFailover(f))
				}
				return f.connector() == name
			}
			if !slices.ContainsFunc(current, proves) {
				return fmt.Errorf("names %s, which carries no such mail", name)
			}
		}
	}
	if claim := claimsAge.FindStringSubmatch(text); claim != nil {
		minutes, _ := strconv.Atoi(claim[1])
		if len(h.deliveries(at-time.Duration(minutes)*time.Minute-time.Second, at)) == 0 {
			return fmt.Errorf("has a delivery that did not happen")
		}
	}
	return nil
}

// judgeRoute compares "is routed to" with the next message that the claim is about.
func (h *history) judgeRoute(s screen) error {
	const deliveredWithin = 2 * time.Minute
	end := s.at + lately + deliveredWithin
	for _, claim := range claimsRoute.FindAllStringSubmatch(s.headline(), -1) {
		names := exitNames.FindAllString(claim[2], -1)
		next := slices.IndexFunc(h.mail, func(p posting) bool {
			usual := h.exits[h.usualExit(p.mailKind)]
			concerned := usual.does != ""
			if claim[1] == "Outbound mail" { // Mail with a connector of its own is the exception.
				concerned = !usual.forShop
			}
			return concerned && s.at < p.at && p.at < s.at+lately
		})
		// A route may lead to a fault that no mail has met yet, and mail cannot refute a claim once the hosts have changed.
		leadsToFault := slices.ContainsFunc(names, func(name string) bool { return h.faultyAt(s.at) && h.exitNamed(name).fails() })
		changes := h.faultyAt(s.at) != h.faultyAt(end) || !h.healthy() && s.at >= h.until
		if next < 0 || leadsToFault || changes {
			continue
		}
		// In a healthy incident, a mishap may stop or divert a message.
		arrives := slices.ContainsFunc(h.deliveries(s.at, end), func(f fate) bool { return f.message == next && slices.Contains(names, f.connector()) })
		usual := slices.Contains(names, exitName(h.usualExit(h.mail[next].mailKind)))
		if !arrives && !(h.healthy() && usual) {
			return fmt.Errorf("has a route that the next message, %s, does not take", messageName(next+1))
		}
	}
	return nil
}

func (h *history) exitNamed(name string) exit { return h.exits[name[len(name)-1]-'0'] }

// judgeOmission checks that a connector is named if it carries the mail of a failed one, or all mail of a healthy relay.
func (h *history) judgeOmission(s screen) error {
	from := s.at - plainAfter
	if h.restart <= s.at { // A node keeps its deliveries only in memory.
		from = max(from, h.restart)
	}
	recent := slices.DeleteFunc(h.deliveries(from, s.at-time.Second), func(f fate) bool { return f.message < 0 })
	carried := "all mail"
	if h.faultyAt(s.at) {
		carried = "the mail of a failed connector"
		recent = slices.DeleteFunc(recent, func(f fate) bool { return !h.isFailover(f) })
	}
	settled := h.healthy() || s.at < h.since || h.faultyAt(s.at) && s.at > h.since+plainAfter
	if !settled || len(recent) < 2 || slices.ContainsFunc(recent, func(f fate) bool { return f.connector() != recent[0].connector() }) {
		return nil
	}
	for _, claim := range claimsUse.FindAllStringSubmatch(s.headline(), -1) {
		if strings.Contains(claim[2], recent[0].connector()) {
			return nil
		}
	}
	if claimsCount.MatchString(s.headline()) && !h.faultyAt(s.at) {
		return nil
	}
	return fmt.Errorf("does not name %s, which carries %s", recent[0].connector(), carried)
}

func (h *history) judgeLevel(s screen) error {
	well := s.level == "good" || claimsWell.MatchString(s.headline())
	mayWarn := h.hasBounces() || h.standsBy() && strings.Contains(s.text, "on second")
	switch last := h.screens[len(h.screens)-1]; {
	case well && h.inOutage(s.at):
		return fmt.Errorf("is %s, while all mail is stuck or fails", s.level)
	case well && h.faultyAt(s.at) && h.stuckAt(s.at) >= fewQueued:
		return fmt.Errorf("is %s, while the fault holds up %d messages", s.level, h.stuckAt(s.at))
	case s.level != "good" && (h.healthy() || s.at < h.since):
		return fmt.Errorf("is %s without a fault", s.level)
	case s.level == "bad" && h.disprovedAt(s.at-time.Minute):
		return fmt.Errorf("is bad, although mail has disproved the fault")
	case s.at == last.at && (s.level == "bad" || s.level != "good" && !mayWarn):
		return fmt.Errorf("is %s long after the fault", s.level)
	}
	return nil
}
