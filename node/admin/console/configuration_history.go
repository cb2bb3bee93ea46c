package console

import (
	"fmt"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// configHistory is the data of the list of changes.
type configHistory struct {
	Table       table
	Pager       configPager
	Unconfirmed string
	Filter      auditFilter
}

func configHistoryPage(r *request) (*content, error) {
	if r.Form.Has("since") || r.Form.Has("user") {
		return &content{redirect: address(auditPath, r.URL.Query(), nil)}, nil
	}
	pager, err := newConfigPager(r)
	if err != nil {
		return nil, err
	}
	resp, err := directoryv1.NewDirectoryServiceClient(r.conn).Log(r.Context(), &directoryv1.LogRequest{Limit: int32(pager.offset() + configPageSize + 1)})
	if err != nil {
		return nil, err
	}
	entries := resp.GetEntries()
	entries = entries[min(pager.offset(), len(entries)):]
	entries = entries[:pager.show(len(entries))]
	h := configHistory{Table: plainTable(view.DirectoryLog(entries, false)), Pager: pager, Filter: auditFilterOf(r.Form)}
	for i, e := range entries {
		h.Table.Rows[i].ID = fmt.Sprint("revision-", e.GetRevision())
		h.Table.Rows[i].Cells[0].Link = loggedChangeLink(e.GetRevision())
	}
	if u := resp.GetUnconfirmed(); u != nil {
		h.Unconfirmed = view.Unconfirmed(u)
	}
	return &content{title: "History of the configuration", template: "configuration_history", data: h}, nil
}

func loggedChangeLink(revision int64) string { return fmt.Sprint("/configuration/history/", revision) }

func requestedRevision(r *request) (int64, error) {
	revision, err := strconv.ParseInt(r.PathValue("revision"), 10, 64)
	if err != nil || revision <= 0 {
		return 0, status.Errorf(codes.NotFound, "%q is not a revision. The history of the configuration lists the revisions.", r.PathValue("revision"))
	}
	return revision, nil
}

// loggedChange is the data of the page of one earlier change.
type loggedChange struct {
	*directoryv1.LogEntry
	Facts table // with one row
	Diffs objectDiffs
}

func loggedChangePage(r *request) (*content, error) {
	revision, err := requestedRevision(r)
	if err != nil {
		return nil, err
	}
	resp, err := client.Logged(r.Context(), pageTimeout, r.conn, revision)
	if err != nil {
		return nil, err
	}
	c := loggedChange{LogEntry: resp.GetEntry(), Facts: plainTable(view.DirectoryLog([]*directoryv1.LogEntry{resp.GetEntry()}, true))}
	c.Diffs, err = newObjectDiffs(resp.GetChanges())
	return &content{title: fmt.Sprint("Revision ", revision), template: "configuration_change", data: c}, err
}

func undoPage(r *request) (*content, error) {
	revision, err := requestedRevision(r)
	if err != nil {
		return nil, err
	}
	force := r.Form.Get("force") != ""
	p := &proposal{review: review{Button: "Undo"}, Back: loggedChangeLink(revision)}
	c := p.content(r, fmt.Sprint("Undo revision ", revision), func(dryRun bool, reason string) (*directoryv1.ApplyResponse, error) {
		return client.Undo(r.Context(), changeTimeout, r.conn, &directoryv1.UndoRequest{Revision: revision, DryRun: dryRun, Force: force, Reason: reason})
	})
	if status.Code(p.err) == codes.Aborted && !force {
		p.Force = link(r.URL.Path, "force", "1")
	}
	return c, nil
}
