package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// RouteLog lists the changes of a routing table. Further triggers of a change, and with examples
// some of the destinations that moved, continue its row.
func RouteLog(list []*topologyv1.TableChange, log []*directoryv1.LogEntry, examples bool) Table {
	t := NewTable("TABLE", "TIME", "BUILT IN", "MOVED", "TRIGGER").Wide("REVISION")
	for i, causes := range RouteCauses(list, log) {
		k := list[i]
		var more []string
		for _, cause := range causes {
			more = append(more, cause.Text)
		}
		if examples {
			for _, e := range k.GetExamples() {
				more = append(more, "  "+e)
			}
		}
		first := ""
		if len(more) > 0 {
			first, more = more[0], more[1:]
		}
		moved := "-"
		if k.GetDestinations() > 0 {
			moved = fmt.Sprintf("%d of %d", k.GetMoved(), k.GetDestinations())
		}
		took := time.Duration(k.GetBuildUs()) * time.Microsecond
		t.Add(fmt.Sprint(k.GetTableVersion()), time.UnixMilli(k.GetTimeUnixMs()).Format("2006-01-02 15:04:05.000"),
			took.String(), moved, first, fmt.Sprint(k.GetDirectoryRevision()))
		for _, l := range more {
			t.Add("", "", "", "", strings.TrimRight(l, " "))
		}
	}
	return t
}

// RouteCause is one reason why a routing table was built.
type RouteCause struct {
	Text     string
	Revision int64 // of the entry in the configuration's log that Text describes, or 0
}

// RouteCauses returns the triggers of each routing table, and names the changes of the configuration and their authors.
// A node keeps only revisions and objects, so the authors come from log, which is empty while etcd does not answer.
// Both lists begin with the newest.
func RouteCauses(list []*topologyv1.TableChange, log []*directoryv1.LogEntry) [][]RouteCause {
	all := make([][]RouteCause, len(list))
	for i, k := range list {
		if i > 0 && k.GetDirectoryRevision() > list[i-1].GetDirectoryRevision() {
			log = nil // etcd was rebuilt after this table, and has given its revisions to other changes.
		}
		for _, trigger := range k.GetTriggers() {
			var is, was int64
			if _, err := fmt.Sscanf(trigger, string(phrase.NewRevision), &is, &was); err == nil {
				all[i] = append(all[i], changesBetween(was, is, k, log)...)
			} else {
				all[i] = append(all[i], RouteCause{Text: trigger})
			}
		}
	}
	return all
}

// changesListed bounds the changes of the configuration that are named for one table. A node that was away gets many at once.
const changesListed = 5

// changesBetween describes the changes after the revision was, up to the revision is, the newest first.
func changesBetween(was, is int64, k *topologyv1.TableChange, log []*directoryv1.LogEntry) (causes []RouteCause) {
	for _, e := range log {
		if was < e.GetRevision() && e.GetRevision() <= is && rebuildsTable(e, is) {
			causes = append(causes, RouteCause{OneLine(loggedChange(e)), e.GetRevision()})
		}
	}
	if more := len(causes) - changesListed; more > 0 {
		return append(causes[:changesListed], RouteCause{Text: "and " + syntax.Count(more, "earlier change")})
	}
	if len(causes) > 0 && (was == 0 || log[len(log)-1].GetRevision() <= was+1) {
		return causes
	}
	// The log is missing, or has dropped some of these changes.
	objects := someObjects(k.GetObjects(), len(k.GetObjects())+int(k.GetMoreObjects()), false)
	if len(causes) > 0 || objects == "" {
		objects = "configuration"
	}
	return append(causes, RouteCause{Text: objects + " changed, author unknown"})
}

// rebuildsTable is false for a change of recipients alone. If the entry does not name all its objects, only its revision can tell.
func rebuildsTable(e *directoryv1.LogEntry, tableRevision int64) bool {
	if len(e.GetObjects()) < loggedCount(e) && e.GetRevision() == tableRevision {
		return true
	}
	return slices.ContainsFunc(e.GetObjects(), func(name string) bool { return !strings.HasPrefix(name, directory.KindRecipient+"/") })
}

// loggedChange says in one line what a row of [DirectoryLog] says.
func loggedChange(e *directoryv1.LogEntry) string {
	verb := "changed"
	switch loggedCount(e) {
	case int(e.GetCreated()):
		verb = "created"
	case int(e.GetDeleted()):
		verb = "deleted"
	}
	author := cmp.Or(clause(" by ", e.GetWho()), ", author unknown")
	return someObjects(loggedObjects(e), loggedCount(e), false) + " " + verb + author + aside(e.GetCommand()) + clause(": ", e.GetReason())
}
