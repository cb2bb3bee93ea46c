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

const (
	stageRcpt = directoryv1.CheckStage_CHECK_STAGE_RCPT
	stageData = directoryv1.CheckStage_CHECK_STAGE_DATA
	stageEnd  = directoryv1.CheckStage_CHECK_STAGE_END
)

// check is an entry of a virtual server's checks. It has defects, a service or an action.
type check struct {
	name   string // "checks[2]"
	match  *filter.Filter
	stage  directoryv1.CheckStage
	list   string
	dryRun bool

	defects []directoryv1.Defect
	zone    blockList
	code    int
	reply   string

	weighted      blockLists
	threshold     int
	senderDomains []string
	readsContent  bool

	service *policyService
	action  access.Action
}

func newChecks(checks []*directoryv1.Check) (all []check) {
	for i, k := range checks {
		chk := check{
			name: fmt.Sprintf("checks[%d]", i), stage: cmp.Or(k.GetStage(), stageRcpt), list: k.GetList(), dryRun: k.GetDryRun(),
			defects: k.GetRefuse(), zone: newBlockList(k.GetZone(), k.GetAnswers()), code: int(k.GetCode()), reply: k.GetReply(),
			weighted: weightedLists(k.GetZones()), threshold: max(int(k.GetThreshold()), 1),
			senderDomains: k.GetSenderDomains(), readsContent: directory.ReadsContent(k),
			service: newPolicyService(k.GetPolicyService()),
		}
		var err error
		if chk.match, err = directory.CheckFilter(k); err == nil {
			chk.action, err = access.Parse(cmp.Or(k.GetAction(), string(access.Dunno)))
		}
		if err != nil { // only a newer version can have stored it, and the mail waits for that version
			chk.defects, chk.service, chk.action = nil, nil, misconfiguredAction()
		}
		all = append(all, chk)
	}
	return all
}

func weightedLists(zones []*directoryv1.WeightedList) blockLists {
	all := blockLists{timeout: defaultListTimeout}
	for _, z := range zones {
		l := newBlockList(z.GetZone(), z.GetAnswers())
		l.weight = cmp.Or(int(z.GetWeight()), 1)
		all.lists = append(all.lists, l)
	}
	return all
}

// ChecksNeedDNS says whether a check of a virtual server asks DNS.
func ChecksNeedDNS(v *directoryv1.VirtualServer) bool {
	return slices.ContainsFunc(v.GetChecks(), func(k *directoryv1.Check) bool {
		return slices.ContainsFunc(k.GetRefuse(), needsDNS) || k.GetZone() != "" || directory.Compares(k, filter.SenderMX)
	})
}

// RefusesWith says whether a reply of Postfix is that of a defect which a check looks up in DNS.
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

// rehearsableChecks leaves out what a rehearsal cannot ask: policy services, and DNS unless it has a resolver.
func rehearsableChecks(all []check, withDNS bool) []check {
	for i := range all {
		chk := &all[i]
		chk.service = nil
		if !withDNS && chk.action.Verb == access.OK { // the client may be on the allow list
			chk.zone = blockList{}
		}
		chk.defects = slices.DeleteFunc(slices.Clone(chk.defects), func(d directoryv1.Defect) bool { return !withDNS && needsDNS(d) })
	}
	return all
}
