//go:build integration

package review

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"go4.org/netipx"
)

// This file reads warnings as an administrator would, and holds them against the effects.

var (
	clientsClaim = regexp.MustCompile(`this change (refuses|defers|bounces|discards|holds) (?:the mail of )?(\d+) recent clients?(.*)`)
	queuedClaim  = regexp.MustCompile(`this change (may send|sends|redirects|bounces|discards|holds) (\d+) queued messages?(.*)`)
	// relayClaims match the clients, and then the domains unless these are all.
	relayClaims = []*regexp.Regexp{
		regexp.MustCompile(`this change lets (.*?) relay() without signing in`),
		regexp.MustCompile(`this change lets (.*?)(?: (?:at|of) VirtualServer/.*)? relay to (.*?)(?: through |$)`),
		regexp.MustCompile(`makes an open relay: (any client) may send mail to (?:every domain in )?(.*?)\. `),
	}
	admissionClaim = regexp.MustCompile(`this change lets (.*?) (connect|send mail) to `)
	unknownClaim   = regexp.MustCompile(`not known|\bmay (refuse|bounce|discard|hold|defer|also act)|is missing on`)
	// beyondTheReview matches the settings whose effect depends on a milter, DNS, a file, a mailbox or the content of a message.
	beyondTheReview = regexp.MustCompile(`ilters:|checks:|blockLists:|domains:|refuseNullMx|senderAuthentication:|header\.|File:|Socket:|lmtp:|quota:`)

	clientAddress = regexp.MustCompile(`\b127\.[1-9]\.\d+\.\d+\b`)
	connectorName = regexp.MustCompile(`Connector/([\w-]+)`)
)

// check returns the faults of a review. objects is the text of the changed objects.
func (e effects) check(warnings []string, objects string) (faults []string) {
	unannounced, untrue := e.checkClients(warnings)
	for _, check := range []func([]string) ([]string, []string){e.checkRelay, e.checkQueued} {
		more, moreUntrue := check(warnings)
		unannounced, untrue = append(unannounced, more...), append(untrue, moreUntrue...)
	}
	if slices.ContainsFunc(warnings, unknownClaim.MatchString) && beyondTheReview.MatchString(objects) {
		return untrue
	}
	return append(unannounced, untrue...)
}

const notYet = "announced, but the queues do not show it: "

// isPending reports whether a fault may end when the node has gone through its queues.
func isPending(fault string) bool { return strings.HasPrefix(fault, notYet) }

func (e effects) checkClients(warnings []string) (unannounced, untrue []string) {
	named := map[[2]string]bool{}
	for _, w := range warnings {
		m := clientsClaim.FindStringSubmatch(w)
		if m == nil {
			continue
		}
		verb := strings.Replace(m[1], "defers", refuses, 1)
		list, _, _ := strings.Cut(m[3], ", with ")
		addresses := clientAddress.FindAllString(list, -1)
		if len(addresses) != number(m[2]) {
			untrue = append(untrue, "the number of clients differs from their list: "+m[0])
		}
		for _, address := range addresses {
			named[[2]string{verb, address}] = true
			if e.clients[verb].arguable[address] == "" {
				untrue = append(untrue, fmt.Sprintf("announced, but not true: the change %s the mail of %s", verb, address))
			}
		}
	}
	// Validation says this of a virtual server that requires a second copy which no server can keep.
	refusesAll := slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, "will REFUSE ALL MAIL") })
	for verb, a := range e.clients {
		for address, evidence := range a.certain {
			if !named[[2]string{verb, address}] && !(verb == refuses && refusesAll) {
				unannounced = append(unannounced, fmt.Sprintf("not announced: the change %s the mail of %s", verb, evidence))
			}
		}
	}
	return unannounced, untrue
}

func (e effects) checkRelay(warnings []string) (unannounced, untrue []string) {
	announced := map[probe]bool{}
	for _, w := range warnings {
		i := slices.IndexFunc(relayClaims, func(claim *regexp.Regexp) bool { return claim.MatchString(w) })
		if i < 0 || strings.Contains(w, "lets the hosts in ") { // No probe has a host name.
			continue
		}
		m := relayClaims[i].FindStringSubmatch(w)
		covered, gained := 0, 0
		for _, address := range probeAddresses {
			for _, domain := range outsideDomains {
				if namesAddress(m[1], address) && namesDomain(m[2], domain) {
					p := probe{address, domain}
					announced[p] = true
					covered++
					if e.relay.arguable[p] != "" {
						gained++
					}
				}
			}
		}
		// A warning about everybody also covers the clients that could relay before.
		if covered > 0 && gained == 0 {
			untrue = append(untrue, "announced, but no such address has gained the right: "+m[0])
		}
	}
	for p, evidence := range e.relay.certain {
		// The domains of allowRelay are open to every client that may send at all.
		letIn := e.relay.certain[probe{p.address, "far.example"}] == "" && slices.ContainsFunc(warnings, func(w string) bool {
			m := admissionClaim.FindStringSubmatch(w)
			return m != nil && namesAddress(m[1], p.address)
		})
		if !announced[p] && !letIn {
			unannounced = append(unannounced, "not announced: a client may relay: "+evidence)
		}
	}
	return unannounced, untrue
}

var (
	everybody = regexp.MustCompile(`all clients|any client|untrusted clients|all over the Internet|and \d+ more`)
	listComma = regexp.MustCompile(`, | and `)
)

func namesAddress(list, address string) bool {
	ip := netip.MustParseAddr(address)
	return everybody.MatchString(list) || slices.ContainsFunc(listComma.Split(list, -1), func(text string) bool {
		network, _ := netip.ParsePrefix(text)
		span, _ := netipx.ParseIPRange(text)
		return text == address || network.Contains(ip) || span.Contains(ip)
	})
}

func namesDomain(list, domain string) bool {
	return list == "" || list == "any domain" || slices.ContainsFunc(listComma.Split(list, -1), func(pattern string) bool {
		suffix, wildcard := strings.CutPrefix(pattern, "*")
		return pattern == domain || wildcard && strings.HasSuffix("."+domain, suffix)
	})
}

// checkQueued allows a message with several recipients to count once in each warning.
func (e effects) checkQueued(warnings []string) (unannounced, untrue []string) {
	announced, possible := map[string]int{}, map[string]int{}
	for _, w := range warnings {
		m := queuedClaim.FindStringSubmatch(w)
		if m == nil {
			continue
		}
		if strings.Contains(m[3], "on release from hold") {
			if number(m[2]) > messagesOf(e.onHold) {
				untrue = append(untrue, notYet+m[0])
			}
			continue
		}
		if m[1] == "may send" { // A dry run cannot know how a new connector shares the mail.
			possible[sends] += number(m[2])
			continue
		}
		announced[m[1]] += number(m[2])
		fitting := map[entry]string{}
		for key := range e.queued[m[1]].arguable {
			if m[1] != sends || e.takesRoute(key, m[3]) {
				fitting[key] = ""
			}
		}
		if number(m[2]) > messagesOf(fitting) {
			untrue = append(untrue, fmt.Sprintf("%s%s; it has happened to %d", notYet, m[0], messagesOf(fitting)))
		}
	}
	for verb, a := range e.queued {
		if announced[verb]+possible[verb] < messagesOf(a.certain) {
			unannounced = append(unannounced, fmt.Sprintf("not announced: the change %s %d queued messages, and not %d:\n      %s",
				verb, messagesOf(a.certain), announced[verb], evidenceOf(a.certain)))
		} else if announced[verb] > len(a.arguable) {
			untrue = append(untrue, fmt.Sprintf("%sthe change %s %d queued messages in all", notYet, verb, announced[verb]))
		}
	}
	return unannounced, untrue
}

// takesRoute reports whether an entry has moved between the connectors that the rest of a warning names.
func (e effects) takesRoute(key entry, text string) bool {
	text, _, _ = strings.Cut(text, ", such as ")
	is, was, _ := strings.Cut(text, " instead of ")
	nameIn := func(text string) string {
		if m := connectorName.FindStringSubmatch(text); m != nil {
			return m[1]
		}
		return ""
	}
	move, seen := e.moves[key]
	from, to := move[0], move[1]
	// Mail for a disabled connector is in a queue that does not name it.
	unnamed := !from.routed && from.connector == ""
	sameOrigin := unnamed || nameIn(was) == "" || nameIn(was) == from.connector
	return !seen || nameIn(is) == to.connector && sameOrigin
}

func messagesOf(entries map[entry]string) int {
	messages := map[string]bool{}
	for key := range entries {
		messages[key.queueID] = true
	}
	return len(messages)
}
