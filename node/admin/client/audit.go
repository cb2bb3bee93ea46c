package client

import (
	"slices"

	"google.golang.org/protobuf/proto"

	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
)

// maxAuditPages ends a list of about a million records, or one that a node keeps from ending.
const maxAuditPages = 100

// AuditRecords asks for page after page, unless the request has a limit. The answer is still limited if there are too many.
func AuditRecords(req *auditv1.ListRecordsRequest, ask func(*auditv1.ListRecordsRequest) (*auditv1.ListRecordsResponse, error)) (*auditv1.ListRecordsResponse, error) {
	all, err := ask(req)
	if err != nil || req.GetLimit() != 0 {
		return all, err
	}
	req = proto.CloneOf(req)
	for pages := 1; all.GetLimited() && pages < maxAuditPages; pages++ {
		before := all.GetNextBeforeUnixMs()
		if before <= req.GetSinceUnixMs() || req.GetBeforeUnixMs() != 0 && before >= req.GetBeforeUnixMs() {
			break
		}
		req.BeforeUnixMs = before
		page, err := ask(req)
		if err != nil {
			return nil, err
		}
		addAuditPage(all, page, before)
	}
	return all, nil
}

// addAuditPage takes the records that end before a time from the page, and keeps the others.
func addAuditPage(all, page *auditv1.ListRecordsResponse, before int64) {
	all.Records = slices.DeleteFunc(all.Records, func(r *auditv1.Record) bool { return r.GetLastUnixMs() < before })
	revisions := map[int64]bool{}
	for _, r := range all.GetRecords() {
		revisions[r.GetRevision()] = true
	}
	for _, r := range page.GetRecords() {
		// The entry in etcd's log is a little older than its record, which the earlier page has.
		if r.GetOrigin() != auditv1.Origin_ORIGIN_ETCD || !revisions[r.GetRevision()] {
			all.Records = append(all.Records, r)
		}
	}
	all.Limited, all.NextBeforeUnixMs = page.GetLimited(), page.GetNextBeforeUnixMs()
	proto.Merge(all, &auditv1.ListRecordsResponse{Missing: page.GetMissing(), Incomplete: page.GetIncomplete()})
}
