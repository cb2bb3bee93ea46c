package directory

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// This file decides what a configured sender such as webmaster@localhost means on a server that completes senders.

// CoversCompleted reports whether a server completes one of the entries of a sendAs list to a sender, with or without
// the sender's tag. An entry for a whole domain never counts, because "@localhost" would allow every colleague's
// address. Neither does a recipient's address, unless the sender belongs to the same recipient.
func (c *Configuration) CoversCompleted(server string, sendAs []string, sender mail.Address, lookup func(key string) (*Object, bool, error)) (bool, error) {
	for _, text := range sendAs {
		entry, err := mail.ParseAddress(AddressPattern(text))
		if err != nil {
			continue
		}
		complete := mail.Address{Local: entry.Local, Domain: c.HostDomain(server, entry.Domain)}
		if complete == entry {
			continue
		}
		holder, untagged, err := c.Holder(sender, lookup)
		if err != nil {
			return false, err
		}
		if complete.Key() != sender.Key() && complete.Key() != untagged {
			continue
		}
		owner, _, err := c.Holder(entry, lookup)
		if err != nil {
			return false, err
		}
		if owner == nil || owner.GetMetadata().GetName() == holder.GetMetadata().GetName() {
			return true, nil
		}
	}
	return false, nil
}

// UnmatchedSenders warns of the first new entry of each sender list that completed mail does not match. Only sendAs is
// completed. The other lists also judge untrusted clients, and all servers must agree on the routes that they choose.
func (c *Configuration) UnmatchedSenders(changes []Change) (warnings []Problem) {
	var servers []string
	for _, v := range c.VirtualServers() {
		if v.Spec.GetCompleteAddresses() && !slices.Contains(servers, v.Spec.GetServer()) {
			servers = append(servers, v.Spec.GetServer())
		}
	}
	for _, ch := range changes {
		standing := map[[2]string]bool{}
		for _, list := range addressLists(ch.Before) {
			for _, entry := range list.entries {
				standing[[2]string{list.field, entry}] = true
			}
		}
		for _, list := range addressLists(ch.After) {
			for _, entry := range list.entries {
				if standing[[2]string{list.field, entry}] {
					continue
				}
				if warning, found := c.unmatchedSender(servers, ch.Key(), list, entry); found {
					warnings = append(warnings, warning)
					break
				}
			}
		}
	}
	return warnings
}

func (c *Configuration) unmatchedSender(servers []string, at Key, list addressList, entry string) (Problem, bool) {
	local, domain, _ := strings.Cut(AddressPattern(entry), "@")
	isSendAs := strings.HasSuffix(list.field, "sendAs")
	refuses := at.Kind == KindMessageFilter || list.field == "restrictions.rejectFrom"
	selects := slices.Contains([]string{"senders", "restrictions.acceptFrom", "senderPolicy.allow"}, list.field)
	switch {
	case isSendAs && local != "":
		return Problem{}, false
	case refuses && local == "": // That is a usual defence against forged senders, which are never completed.
		return Problem{}, false
	case !isSendAs && !refuses && !selects:
		return Problem{}, false
	}
	for _, server := range servers {
		own := c.HostDomain(server, domain)
		isListed := func(other string) bool { return PatternKey(other) == PatternKey(local+"@"+own) }
		if own == domain || slices.ContainsFunc(list.entries, isListed) {
			continue
		}
		advised := own
		if isSendAs {
			advised = domain
		}
		return NewProblem(at, list.field, "has %q, which does not cover the senders that completeAddresses changes from %s to %s; "+
			"list each of them as NAME@%s", entry, domain, own, advised), true
	}
	return Problem{}, false
}
