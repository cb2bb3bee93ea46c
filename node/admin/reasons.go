package admin

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// Link state has room only for a part of a host's reply. The bridgehead keeps all of it, and the node that answers a user
// fetches it from there. Redaction comes afterwards.

const (
	// reasonsWait is how long a question to a bridgehead may delay calls. A later answer serves the next call.
	reasonsWait = 250 * time.Millisecond
	// reasonsRetry is the pause before a bridgehead that did not answer is asked again.
	reasonsRetry = 30 * time.Second
)

// reasonFetches has the last question to each bridgehead that has a failing link now.
type reasonFetches struct {
	mu       sync.Mutex
	byServer map[string]*reasonFetch
}

// reasonFetch is a question about one version of a bridgehead's record.
type reasonFetch struct {
	version [2]uint64
	began   time.Time
	done    chan struct{}
	whole   map[string]string // by connector; nil without an answer
}

// answer is nil until the bridgehead has answered.
func (f *reasonFetch) answer() map[string]string {
	select {
	case <-f.done:
		return f.whole
	default:
		return nil
	}
}

func (f *reasonFetch) serves(version [2]uint64) bool {
	return f != nil && f.version == version && (f.answer() != nil || time.Since(f.began) < reasonsRetry)
}

// withWholeReasons returns the link state table with the whole reasons that the bridgeheads give in time.
func (s *Server) withWholeReasons(ctx context.Context) *linkstatev1.ListResponse {
	table := s.cfg.Node.LinkState()
	fetches := s.fetchReasons(table)
	for _, e := range table.GetEntries() {
		f := fetches[e.GetServer()]
		if f == nil {
			continue
		}
		select {
		case <-f.done:
		case <-ctx.Done():
		case <-time.After(time.Until(f.began.Add(reasonsWait))):
		}
		for _, c := range e.GetConnectors() {
			if whole, ok := f.answer()[c.GetConnector()]; ok && hasReason(c) {
				c.WholeReason = &whole
			}
		}
	}
	return table
}

// shownTable is the link state table for a caller. Another node gets it as it is, so that questions do not go round in circles.
func (s *Server) shownTable(ctx context.Context) *linkstatev1.ListResponse {
	if s.fromNode(ctx) {
		return s.cfg.Node.LinkState()
	}
	table := s.withWholeReasons(ctx)
	for _, e := range table.GetEntries() {
		for _, c := range e.GetConnectors() {
			if c.WholeReason != nil {
				c.Reason = verify.FullReason(c)
			}
		}
	}
	return table
}

func hasReason(c *linkstatev1.ConnectorEntry) bool { return c.GetReason() != "" }

// fetchReasons starts the questions that are due. The returned map is not changed afterwards.
func (s *Server) fetchReasons(table *linkstatev1.ListResponse) map[string]*reasonFetch {
	s.reasons.mu.Lock()
	defer s.reasons.mu.Unlock()
	fetches := map[string]*reasonFetch{}
	for _, e := range table.GetEntries() {
		server, r := e.GetServer(), e.GetRecord()
		if server == table.GetNode() || r.GetStatus() != linkstatev1.Status_STATUS_ALIVE || !slices.ContainsFunc(e.GetConnectors(), hasReason) {
			continue
		}
		f := s.reasons.byServer[server]
		if version := [2]uint64{r.GetIncarnation(), r.GetSequence()}; !f.serves(version) {
			f = &reasonFetch{version: version, began: time.Now(), done: make(chan struct{})}
			go func() {
				defer close(f.done)
				f.whole = s.askReasons(context.Background(), server) // All callers share the answer, so the node asks in its own name.
			}()
		}
		fetches[server] = f
	}
	s.reasons.byServer = fetches
	return fetches
}

// askReasons returns the whole reasons of a bridgehead by connector, or nil if it does not answer.
func (s *Server) askReasons(ctx context.Context, server string) map[string]string {
	table, err := (&linkStateService{s: s, node: s.cfg.Node}).table(ctx, server)
	if err != nil {
		return nil
	}
	whole := map[string]string{}
	for _, e := range table.GetEntries() {
		for _, c := range e.GetConnectors() {
			if c.WholeReason != nil {
				whole[c.GetConnector()] = c.GetWholeReason()
			}
		}
	}
	return whole
}
