package examine

import (
	"context"
	"errors"
	"slices"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func (w *world) blockLists(ctx context.Context) []doctor.Finding {
	var all []doctor.BlockListAnswer
	var specs []*directoryv1.BlockList
	for _, v := range w.running() {
		lists := slices.Clone(v.Spec.GetBlockLists().GetLists())
		for _, k := range v.Spec.GetChecks() {
			for _, l := range k.GetZones() {
				lists = append(lists, &directoryv1.BlockList{Zone: l.GetZone(), Codes: l.GetAnswers()})
			}
			if k.GetZone() != "" && (k.GetAction() != "" || slices.Contains(k.GetRefuse(), directoryv1.Defect_DEFECT_LISTED_CLIENT)) {
				lists = append(lists, &directoryv1.BlockList{Zone: k.GetZone(), Codes: k.GetAnswers()})
			}
		}
		for _, l := range lists {
			all = append(all, doctor.BlockListAnswer{Object: directory.KindVirtualServer + "/" + v.Name, Zone: l.GetZone()})
			specs = append(specs, l)
		}
	}
	if len(all) == 0 {
		return skipAll([]string{doctor.BlockList}, "The node uses no DNS block list.")
	}
	// Lists answer differently to different name servers, so these must be the ones that mail uses.
	r, err := w.Stages.DNS.Now(mail.Hop{})
	if err != nil || w.dns().fresh == nil {
		return undecided([]string{doctor.BlockList}, "The node has no name server that answers.")
	}
	r = r.Fresh(r.Servers(), dnsPatience)
	each(specs, func(i int, l *directoryv1.BlockList) {
		err := vserver.CheckBlockList(ctx, r.Listed, l)
		all[i].Fault = plainDNS(err)
		all[i].Everybody = errors.Is(err, vserver.ErrListsEverybody)
	})
	return doctor.JudgeBlockLists(all)
}
