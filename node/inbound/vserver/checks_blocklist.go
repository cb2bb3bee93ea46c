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

// This file lets checks ask DNS block lists and allow lists, like Postfix's reject_rbl_client, reject_rhsbl_sender and
// permit_dnswl_client. A check is an entry of a virtual server's setting checks, a checkRun is one transaction on its
// way through them, and a finding is a check's result. A list that fails, or that has every address or name, counts as
// listing nobody.

// testListed tests for one of the defects listed-*, which look up the client's address or a name. It returns a
// rejection if the check's zone has it, or if the check's weighted lists reach their threshold. Otherwise it returns
// the zero finding.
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
	text := cmp.Or(chk.reply, "Service unavailable; "+p.class+" [{address}] blocked using "+unnamedList)
	f := rejectFinding(reasonBlockList, 554, statusOf(7, 1), strings.NewReplacer("{address}", p.name, "{zone}", zone).Replace(text))
	f.zone = zone
	return f
}

// askList reports whether a list has the client's address, for the defect listed-client, or else whether it has name.
// It confirms a listing by testing that the list does not have everything. A failure is logged and returned.
func (run *checkRun) askList(l *blockList, d directoryv1.Defect, name string) (listed bool, err error) {
	s := run.s
	if s.v.supposed != nil { // `route explain` asks no DNS, and tries both answers.
		return s.v.supposed.suppose(l, FactDNS), nil
	}
	query := name + "." + l.zone
	testList := l.testNames
	if d == directoryv1.Defect_DEFECT_LISTED_CLIENT && s.client.ip.IsValid() {
		query = l.queryName(s.client.ip)
		testList = l.testAddresses
	} else if !isHostName(name) || !isHostName(query) {
		return false, nil
	}
	if s.v.deps.Resolver == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(s.conn.Context(), defaultListTimeout)
	defer cancel()
	listed, err = l.hasName(ctx, s.v.deps.Resolver.Listed, query)
	if listed {
		err = testList(ctx, s.v.deps.Resolver.Listed)
	}
	if err != nil {
		s.log.Warn("block_list_failed", zap.String("zone", l.zone), zap.Stringer("address", s.client.ip), zap.Error(err))
	}
	return listed && err == nil, err
}

// zoneAboveThreshold adds up the weights of the check's lists that have the client. If the sum reaches the threshold,
// it returns the zone of the heaviest of them, and otherwise "". The lists are asked once for each transaction.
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
	sum := 0
	heaviest := 0
	for _, l := range run.listSearches[chk].hits {
		if l == nil {
			continue
		}
		sum += l.weight
		if l.weight > heaviest {
			zone, heaviest = l.zone, l.weight
		}
	}
	if sum < chk.threshold {
		return ""
	}
	return zone
}

// findingsIfListed gives the action of a check if its zone lists the client's address. If the action is OK, the zone is
// an allow list. While an allow list fails, the refusals that it could have prevented are made temporary.
func (run *checkRun) findingsIfListed(chk *check) []finding {
	listed, err := run.askList(&chk.zone, directoryv1.Defect_DEFECT_LISTED_CLIENT, "")
	lookupFailed := err != nil && !errors.Is(err, ErrListsEverybody)
	switch {
	case listed:
		f := run.findingFor(chk, chk.action, reasonCheck)
		f.zone = chk.zone.zone
		return []finding{f}
	case lookupFailed && chk.action.Verb == access.OK:
		return []finding{run.clientPart().refusal(450, statusOf(7, 1), "Service unavailable").deferIfFailed(err, access.DeferIfReject)}
	}
	return nil
}

// listedPart returns the part of the dialogue that a defect blames, and the name to look up. The name is empty for
// listed-client, which looks up the address.
func (run *checkRun) listedPart(d directoryv1.Defect) (p dialoguePart, name string) {
	h := run.s.client.host
	switch d {
	case directoryv1.Defect_DEFECT_LISTED_CLIENT:
		return dialoguePart{"Client host", run.s.client.ip.String()}, ""
	case directoryv1.Defect_DEFECT_LISTED_CLIENT_NAME:
		name, _ = h.name()
		return dialoguePart{"Client host", name}, name
	case directoryv1.Defect_DEFECT_LISTED_REVERSE_NAME:
		_, _ = h.name() // The lookup also sets reverseName.
		return dialoguePart{"Unverified Client host", h.reverseName}, h.reverseName
	case directoryv1.Defect_DEFECT_LISTED_HELO:
		return run.heloPart(), mail.DomainKey(run.heloPart().name)
	case directoryv1.Defect_DEFECT_LISTED_SENDER_DOMAIN:
		return run.senderPart(), mail.DomainKey(run.Envelope.From.Domain)
	}
	return run.recipientPart(), mail.DomainKey(run.Recipient.Domain)
}
