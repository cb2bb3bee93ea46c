package console

import (
	"fmt"
	"slices"
	"strconv"
	"time"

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
}

// triggersListed bounds the causes that the page lists for one change.
const triggersListed = 3

// Causes lists the first triggers of a change, and counts the rest.
func (c tableChange) Causes() []string {
	all := c.GetTriggers()
	if len(all) <= triggersListed+1 {
		return all
	}
	return append(all[:triggersListed:triggersListed], fmt.Sprintf("and %d more", len(all)-triggersListed))
}

// Brief names a change in a list of choices.
func (c tableChange) Brief() string {
	if len(c.GetTriggers()) == 0 {
		return c.Time
	}
	return fmt.Sprintf("%s · %.60s", c.Time, c.GetTriggers()[0])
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
	for _, c := range m.GetChanges() {
		at := time.UnixMilli(c.GetTimeUnixMs())
		h.All = append(h.All, tableChange{TableChange: c, At: strconv.FormatUint(c.GetTableVersion(), 10), Time: at.Format("2 Jan 15:04:05 MST")})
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
