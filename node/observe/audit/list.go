package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	"github.com/postroad/postroad/store/daily"
)

// An answer has at most MaxRecords, and fits into the 4 MiB that clients of gRPC take.
const (
	MaxRecords = 10_000
	maxAnswer  = 3 << 20
)

// Check says what is wrong with a request.
func Check(req *auditv1.ListRecordsRequest) error {
	switch {
	case req.GetLimit() < 0, req.GetLimit() > MaxRecords:
		return fmt.Errorf("limit: %d must be from 0 to %d", req.GetLimit(), MaxRecords)
	case req.GetUntilUnixMs() != 0 && req.GetUntilUnixMs() <= req.GetSinceUnixMs():
		return errors.New("until: must be later than since")
	case len(req.GetUser()) > maxName:
		return fmt.Errorf("user: a name has at most %d bytes", maxName)
	}
	return nil
}

// matches reports whether a record belongs in the answer. A gap that names nobody may hide the calls of any user.
func matches(req *auditv1.ListRecordsRequest, r *auditv1.Record) bool {
	anybody := req.GetUser() == "" || r.GetGap() != "" && r.GetWho() == ""
	return inPeriod(req, r.GetFirstUnixMs(), r.GetLastUnixMs()) && onPage(req, r.GetLastUnixMs()) && (anybody || names(r.GetWho(), req.GetUser()))
}

// onPage goes by the time that orders the list, so that each page gets further, however long a call was repeated.
func onPage(req *auditv1.ListRecordsRequest, last int64) bool {
	return req.GetBeforeUnixMs() == 0 || last < req.GetBeforeUnixMs()
}

func inPeriod(req *auditv1.ListRecordsRequest, first, last int64) bool {
	return last >= req.GetSinceUnixMs() && (req.GetUntilUnixMs() == 0 || first < req.GetUntilUnixMs())
}

var betweenNames = strings.NewReplacer(" for ", "\n", " (", "\n", ")", "\n")

// names reports whether a user is one of those in a text such as "ada for olav@desk (uid 0)". The part after the @ may be left out.
func names(who, user string) bool {
	return strings.EqualFold(who, user) || slices.ContainsFunc(strings.Split(betweenNames.Replace(who), "\n"), func(name string) bool {
		local, _, _ := strings.Cut(name, "@")
		return strings.EqualFold(name, user) || strings.EqualFold(local, user)
	})
}

// List returns the records of this node, and says in Incomplete what it could not read. It adds those of the adopted hosts
// that the caller names, by their identities: the files themselves could claim any name.
func (l *Log) List(ctx context.Context, req *auditv1.ListRecordsRequest, adopted map[string]string) *auditv1.ListRecordsResponse {
	resp := &auditv1.ListRecordsResponse{}
	l.mu.Lock()
	if l.lost != nil && matches(req, l.lost) {
		resp.Records = append(resp.Records, proto.CloneOf(l.lost))
		resp.Records[0].Node = l.node
	}
	l.mu.Unlock()
	files, fault := l.folder.List(slices.Collect(maps.Keys(adopted))...)
	slices.SortStableFunc(files, func(a, b daily.Entry) int { return b.Day.Compare(a.Day) })
	for i, e := range files {
		// Once the answer is full, only the other hosts' files of the same day can have newer records.
		if resp.GetLimited() && !e.Day.Equal(files[i-1].Day) || e.Day.Add(daily.Day).UnixMilli() <= req.GetSinceUnixMs() {
			break
		}
		earliest := e.Day.Add(-daily.Day).UnixMilli() // a gap may begin before its file's day
		if !inPeriod(req, earliest, e.Day.Add(daily.Day).UnixMilli()) || !onPage(req, earliest) {
			continue
		}
		records, err := l.read(ctx, e, adopted)
		fault = cmp.Or(fault, err)
		if ctx.Err() != nil {
			break
		}
		resp.Records = append(resp.Records, slices.DeleteFunc(records, func(r *auditv1.Record) bool { return !matches(req, r) })...)
		if len(resp.GetRecords()) > limitOf(req) {
			shorten(req, resp)
		}
	}
	shorten(req, resp)
	if fault = cmp.Or(fault, ctx.Err()); fault != nil {
		resp.Incomplete = map[string]string{l.node: "some records could not be read: " + fault.Error()}
	}
	return resp
}

// read returns the records of a file, the last one first, even beside an error.
func (l *Log) read(ctx context.Context, e daily.Entry, adopted map[string]string) (records []*auditv1.Record, err error) {
	select {
	case l.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	data, err := l.folder.Read(e)
	<-l.turn
	node, keptBy := l.node, ""
	if e.Host != "" {
		node, keptBy = adopted[e.Host], l.node
	}
	lines, damaged, _ := decode(data)
	for _, line := range slices.Backward(lines) {
		line.Node, line.KeptBy, line.RelayedTo = node, keptBy, nil
		records = append(records, line.Record)
	}
	if damaged > 0 {
		err = fmt.Errorf("the file of %s for %s has %s", node, e.Day.Format(time.DateOnly), syntax.Count(damaged, "damaged line"))
	}
	return records, err
}

func limitOf(req *auditv1.ListRecordsRequest) int { return int(cmp.Or(req.GetLimit(), MaxRecords)) }

// shorten puts the newest records first, and leaves out those for which an answer has no room.
func shorten(req *auditv1.ListRecordsRequest, resp *auditv1.ListRecordsResponse) {
	slices.SortStableFunc(resp.Records, func(a, b *auditv1.Record) int { return cmp.Compare(b.GetLastUnixMs(), a.GetLastUnixMs()) })
	size := 0
	for i, r := range resp.GetRecords() {
		if size += proto.Size(r); size > maxAnswer || i == limitOf(req) {
			resp.Records, resp.Limited = resp.Records[:i], true
			resp.NextBeforeUnixMs = max(resp.GetNextBeforeUnixMs(), r.GetLastUnixMs()+1)
			return
		}
	}
}
