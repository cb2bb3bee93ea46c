package vserver

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file reads a virtual server's setting checks, which corresponds to Postfix's restriction lists, such as
// smtpd_recipient_restrictions. checkrun.go runs the checks on a transaction. A defect is a named fault that a check
// can refuse, such as a sender whose domain is not in DNS.

// A check runs at one of three stages: at each RCPT, at DATA, or at the end of the content.
const (
	stageRcpt = directoryv1.CheckStage_CHECK_STAGE_RCPT
	stageData = directoryv1.CheckStage_CHECK_STAGE_DATA
	stageEnd  = directoryv1.CheckStage_CHECK_STAGE_END
)

// check is one entry of the setting checks. If its condition matches, it asks a policy service, tests for defects, or
// takes a fixed action.
type check struct {
	// name is its place in the setting, such as "checks[2]".
	name string
	// match is the condition. A check without one applies to all mail.
	match *filter.Filter
	stage directoryv1.CheckStage
	// list names the check's list. The action OK skips the later checks of the same list.
	list string
	// dryRun is true if the check only logs the refusals that it would give.
	dryRun bool

	defects []directoryv1.Defect
	// zone is the DNS list for the defects listed-*. Without defects, it limits the action to listed clients.
	zone blockList
	// code and reply replace the default reply code and text of a defect, if they are set.
	code  int
	reply string

	// weighted has several DNS lists, which refuse a client when their weights add up to threshold.
	weighted  blockLists
	threshold int
	// senderDomains are further domains in which the defect unlisted-sender demands a known sender.
	senderDomains []string
	// readsContent is true if the condition compares MIME header fields or body lines.
	readsContent bool

	service *policyService
	action  access.Action
}

// newChecks reads the setting checks.
func newChecks(specs []*directoryv1.Check) (all []check) {
	for i, spec := range specs {
		all = append(all, newCheck(fmt.Sprintf("checks[%d]", i), spec))
	}
	return all
}

// newCheck reads one check. A condition or an action that cannot be parsed can only have been stored by a newer
// version. The check then defers mail until this node has that version too.
func newCheck(name string, spec *directoryv1.Check) check {
	chk := check{
		name:          name,
		stage:         cmp.Or(spec.GetStage(), stageRcpt),
		list:          spec.GetList(),
		dryRun:        spec.GetDryRun(),
		defects:       spec.GetRefuse(),
		zone:          newBlockList(spec.GetZone(), spec.GetAnswers()),
		code:          int(spec.GetCode()),
		reply:         spec.GetReply(),
		weighted:      weightedLists(spec.GetZones()),
		threshold:     max(int(spec.GetThreshold()), 1),
		senderDomains: spec.GetSenderDomains(),
		readsContent:  directory.ReadsContent(spec),
		service:       newPolicyService(spec.GetPolicyService()),
	}
	var err error
	chk.match, err = directory.CheckFilter(spec)
	if err == nil {
		chk.action, err = access.Parse(cmp.Or(spec.GetAction(), string(access.Dunno)))
	}
	if err != nil {
		chk.defects = nil
		chk.service = nil
		chk.action = misconfiguredAction()
	}
	return chk
}

// weightedLists reads the zones of a check. The default weight is 1.
func weightedLists(zones []*directoryv1.WeightedList) blockLists {
	all := blockLists{timeout: defaultListTimeout}
	for _, z := range zones {
		l := newBlockList(z.GetZone(), z.GetAnswers())
		l.weight = cmp.Or(int(z.GetWeight()), 1)
		all.lists = append(all.lists, l)
	}
	return all
}

// ChecksNeedDNS reports whether any check of a virtual server tests a defect by DNS, has a zone, or compares the
// sender's MX hosts.
func ChecksNeedDNS(v *directoryv1.VirtualServer) bool {
	return slices.ContainsFunc(v.GetChecks(), func(k *directoryv1.Check) bool {
		return slices.ContainsFunc(k.GetRefuse(), needsDNS) || k.GetZone() != "" || directory.Compares(k, filter.SenderMX)
	})
}

// RefusesWith reports whether a reply from Postfix's log is the one for a defect that the check refuses and finds by
// DNS. A replay without DNS uses it to recognise such refusals.
func RefusesWith(k *directoryv1.Check, reply string) bool {
	words := map[directoryv1.Defect]string{
		directoryv1.Defect_DEFECT_UNKNOWN_HELO:             "Helo command rejected: Host not found",
		directoryv1.Defect_DEFECT_UNKNOWN_SENDER_DOMAIN:    "Sender address rejected: Domain ",
		directoryv1.Defect_DEFECT_UNKNOWN_RECIPIENT_DOMAIN: "Recipient address rejected: Domain ",
		directoryv1.Defect_DEFECT_UNKNOWN_CLIENT_NAME:      "cannot find your hostname",
		directoryv1.Defect_DEFECT_UNKNOWN_REVERSE_NAME:     "cannot find your reverse hostname",
	}
	return slices.ContainsFunc(k.GetRefuse(), func(d directoryv1.Defect) bool { return words[d] != "" && strings.Contains(reply, words[d]) })
}

// rehearsableChecks changes the checks in place for a simulated dialogue, and returns them. It removes policy services.
// Without DNS it also removes the defects that need DNS, and takes every client to be on an allow list.
func rehearsableChecks(all []check, withDNS bool) []check {
	for i := range all {
		chk := &all[i]
		chk.service = nil
		if !withDNS && chk.action.Verb == access.OK {
			chk.zone = blockList{}
		}
		chk.defects = slices.DeleteFunc(slices.Clone(chk.defects), func(d directoryv1.Defect) bool { return !withDNS && needsDNS(d) })
	}
	return all
}
