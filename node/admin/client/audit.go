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
		until := all.GetNextUntilUnixMs()
		if until <= req.GetSinceUnixMs() || req.GetUntilUnixMs() != 0 && until >= req.GetUntilUnixMs() {
			break
		}
		req.UntilUnixMs = until
		page, err := ask(req)
		if err != nil {
			return nil, err
		}
		addAuditPage(all, page, until)
	}
	return all, nil
}

// addAuditPage takes the records that end before until from the page, and keeps the others.
func addAuditPage(all, page *auditv1.ListRecordsResponse, until int64) {
	all.Records = slices.DeleteFunc(all.Records, func(r *auditv1.Record) bool { return r.GetLastUnixMs() < until })
	revisions := map[int64]bool{}
	for _, r := range all.GetRecords() {
		revisions[r.GetRevision()] = true
	}
	for _, r := range page.GetRecords() {
		// The entry in etcd's log is a little older than its record, which the earlier page has.
		if r.GetLastUnixMs() < until && (r.GetOrigin() != auditv1.Origin_ORIGIN_ETCD || !revisions[r.GetRevision()]) {
			all.Records = append(all.Records, r)
		}
	}
	all.Limited, all.NextUntilUnixMs = page.GetLimited(), page.GetNextUntilUnixMs()
	proto.Merge(all, &auditv1.ListRecordsResponse{Missing: page.GetMissing(), Incomplete: page.GetIncomplete()})
}
