package vserver

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// testListed asks a block list. As with blockLists, a list that fails or has every name lists nobody.
func (run *checkRun) testListed(chk *check, d directoryv1.Defect) finding {
	p, name := run.listedPart(d)
	zone := ""
	if len(chk.weighted.lists) > 0 {
		zone = run.zoneAboveThreshold(chk)
	} else if listed, _ := run.askList(&chk.zone, d, name); listed {
		zone = chk.zone.zone
	}
	if zone == "" {
		return finding{}
	}
	text := cmp.Or(chk.reply, "Service unavailable; "+p.class+" [{address}] blocked using {zone}")
	return rejectFinding(reasonBlockList, 554, statusOf(7, 1), strings.NewReplacer("{address}", p.name, "{zone}", zone).Replace(text))
}

// askList looks up the client's address for the defect listed-client, and otherwise the name.
func (run *checkRun) askList(l *blockList, d directoryv1.Defect, name string) (listed bool, err error) {
	s := run.s
	if s.v.supposed != nil {
		return s.v.supposed.suppose(l, FactDNS), nil
	}
	question, discriminates := name+"."+l.zone, l.testNames
	if d == directoryv1.Defect_DEFECT_LISTED_CLIENT && s.client.ip.IsValid() {
		question, discriminates = l.queryName(s.client.ip), l.testAddresses
	} else if !isHostName(name) || !isHostName(question) {
		return false, nil
	}
	if s.v.deps.Resolver == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(s.conn.Context(), defaultListTimeout)
	defer cancel()
	if listed, err = l.hasName(ctx, s.v.deps.Resolver.Listed, question); listed {
		err = discriminates(ctx, s.v.deps.Resolver.Listed)
	}
	if err != nil {
		s.log.Warn("block_list_failed", zap.String("zone", l.zone), zap.Stringer("address", s.client.ip), zap.Error(err))
	}
	return listed && err == nil, err
}

// zoneAboveThreshold returns the heaviest list that has the client, if the sum of all weights reaches the threshold.
func (run *checkRun) zoneAboveThreshold(chk *check) (zone string) {
	s := run.s
	if !s.client.ip.IsValid() {
		return ""
	}
	if run.listSearches == nil {
		run.listSearches = map[*check]*listSearch{}
	}
	if run.listSearches[chk] == nil {
		run.listSearches[chk] = chk.weighted.search(s.conn.Context(), s.v.deps.Resolver, s.client.ip, s.log)
	}
	<-run.listSearches[chk].done
	sum, heaviest := 0, 0
	for _, l := range run.listSearches[chk].hits {
		if l == nil {
			continue
		}
		if sum += l.weight; l.weight > heaviest {
			zone, heaviest = l.zone, l.weight
		}
	}
	if sum < chk.threshold {
		return ""
	}
	return zone
}

// findingsIfListed takes the action of a check for a client that is on its list. While an allow list fails,
// the refusals that it could have prevented are temporary.
func (run *checkRun) findingsIfListed(chk *check) []finding {
	switch listed, err := run.askList(&chk.zone, directoryv1.Defect_DEFECT_LISTED_CLIENT, ""); {
	case listed:
		return []finding{run.findingFor(chk, chk.action, reasonCheck)}
	case err != nil && !errors.Is(err, ErrListsEverybody) && chk.action.Verb == access.OK:
		return []finding{run.clientPart().refusal(450, statusOf(7, 1), "Service unavailable").deferIfFailed(err, access.DeferIfReject)}
	}
	return nil
}

// listedPart returns the part that a defect is about, and the name to look up.
func (run *checkRun) listedPart(d directoryv1.Defect) (p dialoguePart, name string) {
	switch h := run.s.client.host; d {
	case directoryv1.Defect_DEFECT_LISTED_CLIENT:
		return dialoguePart{"Client host", run.s.client.ip.String()}, ""
	case directoryv1.Defect_DEFECT_LISTED_CLIENT_NAME:
		name, _ = h.name()
		return dialoguePart{"Client host", name}, name
	case directoryv1.Defect_DEFECT_LISTED_REVERSE_NAME:
		_, _ = h.name() // it finds the reverse name too
		return dialoguePart{"Unverified Client host", h.reverseName}, h.reverseName
	case directoryv1.Defect_DEFECT_LISTED_HELO:
		return run.heloPart(), mail.DomainKey(run.heloPart().name)
	case directoryv1.Defect_DEFECT_LISTED_SENDER_DOMAIN:
		return run.senderPart(), mail.DomainKey(run.Envelope.From.Domain)
	}
	return run.recipientPart(), mail.DomainKey(run.Recipient.Domain)
}
