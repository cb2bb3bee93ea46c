package client

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
)

// Bound on the pages of audit records: each record is listed once, or the list says that it is limited.
func TestAuditPagesHaveEachRecordOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var stored []*auditv1.Record
		n := rapid.IntRange(0, 600).Draw(t, "records")
		for i := range n {
			last := int64(10_000 - 10*(i/2)) // pairs end in the same millisecond
			stored = append(stored, &auditv1.Record{Revision: int64(i), LastUnixMs: last, FirstUnixMs: last - rapid.Int64Range(0, 11).Draw(t, "span")})
		}
		calls := 0
		m, err := AuditRecords(&auditv1.ListRecordsRequest{}, func(req *auditv1.ListRecordsRequest) (*auditv1.ListRecordsResponse, error) {
			calls++
			page := &auditv1.ListRecordsResponse{Records: slices.DeleteFunc(slices.Clone(stored), func(r *auditv1.Record) bool {
				return req.GetBeforeUnixMs() != 0 && r.GetLastUnixMs() >= req.GetBeforeUnixMs()
			})}
			if len(page.GetRecords()) > 5 {
				page.Records, page.Limited, page.NextBeforeUnixMs = page.Records[:5], true, page.Records[5].GetLastUnixMs()+1
			}
			if calls == 2 {
				page.Missing = map[string]string{"oslo-1": "refused"}
			}
			return page, nil
		})
		got := m.GetRecords()
		if err != nil || !slices.Equal(got, stored[:len(got)]) || m.GetLimited() != (len(got) < n) {
			t.Fatalf("%d of %d records after %d calls, limited: %v; %v", len(got), n, calls, m.GetLimited(), err)
		}
		if m.GetLimited() && calls != maxAuditPages || (calls > 1) != (len(m.GetMissing()) == 1) {
			t.Fatalf("after %d calls, limited is %v and missing %v", calls, m.GetLimited(), m.GetMissing())
		}
	})
}
