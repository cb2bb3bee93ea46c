package console

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// routingHistory lists the changes of this node's routing table, newest first.
type routingHistory struct {
	Past    bool
	Version uint64 // of the table that the map shows
	All     []tableChange
	Nearby  []tableChange
	Shown   tableChange
	// Earlier and Later are the versions before and after the one that is shown, or empty.
	Earlier, Later string
	// NoAuthors says why the log of the configuration is missing.
	NoAuthors string
}

// Begins is the time of the oldest change that the node has kept, or empty.
func (h *routingHistory) Begins() string {
	if len(h.All) == 0 {
		return ""
	}
	return h.All[len(h.All)-1].Time
}

type tableChange struct {
	*topologyv1.TableChange
	At, Time string
	Current  bool
	causes   []view.RouteCause
}

// triggersListed bounds the causes that the page lists for one change.
const triggersListed = 3

// Causes lists the first triggers of a change, and counts the rest.
func (c tableChange) Causes() []view.RouteCause {
	if len(c.causes) <= triggersListed+1 {
		return c.causes
	}
	return append(c.causes[:triggersListed:triggersListed], view.RouteCause{Text: fmt.Sprintf("and %d more", len(c.causes)-triggersListed)})
}

// Brief names a change in a list of choices.
func (c tableChange) Brief() string {
	if len(c.causes) == 0 {
		return c.Time
	}
	return fmt.Sprintf("%s · %.60s", c.Time, c.causes[0].Text)
}

// pastPicture draws the organisation as an earlier routing table had it.
func pastPicture(r *request, version uint64) (*picture, error) {
	m, err := share(r, fmt.Sprint("map at ", version), 10*time.Second, func(r *request) (*topologyv1.ShowResponse, error) {
		return topologyv1.NewTopologyServiceClient(r.conn).Show(r.Context(), &topologyv1.ShowRequest{AtVersion: version})
	})
	if err != nil {
		return nil, err
	}
	return newPicture(r, m)
}

// loadRoutingHistory returns a history even with an error; it is then empty.
func loadRoutingHistory(r *request, version uint64, past bool) (*routingHistory, error) {
	h := &routingHistory{Past: past, Version: version}
	m, err := share(r, fmt.Sprint("map history ", version), live, func(r *request) (*topologyv1.HistoryResponse, error) {
		return topologyv1.NewTopologyServiceClient(r.conn).History(r.Context(), &topologyv1.HistoryRequest{})
	})
	log := latestAuthors(r, m.GetChanges())
	h.NoAuthors = log.absence()
	for i, causes := range view.RouteCauses(m.GetChanges(), log.Value.GetEntries()) {
		c := m.GetChanges()[i]
		at := time.UnixMilli(c.GetTimeUnixMs()).Format("2 Jan 15:04:05 MST")
		h.All = append(h.All, tableChange{TableChange: c, At: strconv.FormatUint(c.GetTableVersion(), 10), Time: at, causes: causes})
	}
	// A version that changed nothing is not listed, so the last change before it stands for it.
	i := slices.IndexFunc(h.All, func(c tableChange) bool { return c.GetTableVersion() <= version })
	if i < 0 {
		return h, err
	}
	h.All[i].Current = past
	h.Shown = h.All[i]
	if i > 0 {
		h.Later = h.All[i-1].At
	}
	if i+1 < len(h.All) {
		h.Earlier = h.All[i+1].At
	}
	const listed = 5
	first := max(0, min(i-listed/2, len(h.All)-listed))
	h.Nearby = h.All[first:min(first+listed, len(h.All))]
	return h, nil
}

// latestAuthors reads the log of the configuration after each change. The map does not wait for etcd.
func latestAuthors(r *request, changes []*topologyv1.TableChange) reading[*directoryv1.LogResponse] {
	var revision int64
	if len(changes) > 0 {
		revision = changes[0].GetDirectoryRevision()
	}
	return latest(r, fmt.Sprint("map authors ", revision), time.Minute, func(r *request) (*directoryv1.LogResponse, error) {
		return directoryv1.NewDirectoryServiceClient(r.conn).Log(r.Context(), &directoryv1.LogRequest{})
	})()
}
