package vserver

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/recode"
)

// This file searches a message for the checks whose conditions compare mime-header or body-line, like Postfix's
// mime_header_checks and body_checks. A check is an entry of a virtual server's setting checks, and a checkRun is one
// transaction on its way through them. The search runs once, before the checks of the last stage, which then read its
// verdicts.

// The sender chooses the lines that are searched, and so how long a search takes. These times bound it.
const (
	// maxSearch is how long the checks may search one message, and maxSearchWait is how long that may
	// last together with the waits for its turns.
	maxSearch     = 5 * time.Second
	maxSearchWait = time.Minute
	// searchTurn is how long a search runs before it lets others go first. Most need less in all.
	searchTurn = 20 * time.Millisecond
)

// partSearch has the verdicts of the comparisons of mime-header and body-line for one message.
type partSearch struct {
	fields map[filter.Field]*filter.LineSearch
	// readErr is why the MIME parts could not be read, or nil.
	readErr error
	// timedOut is true if the search was stopped before its end.
	timedOut bool
}

// searchFor returns the search that serves a check. Checks in dry run have their own, with its own time.
func (run *checkRun) searchFor(chk *check) *partSearch {
	if chk.dryRun {
		return &run.dryParts
	}
	return &run.parts
}

// JudgeLines implements filter.LinesRecord. It returns the verdict that either search has reached on a comparison.
func (run *checkRun) JudgeLines(c filter.Compare) filter.Verdict {
	if v := run.parts.judge(c); v != filter.Unknown {
		return v
	}
	return run.dryParts.judge(c)
}

// judge returns the verdict on a comparison. It is Unknown before the search, and if the search could not decide.
func (p *partSearch) judge(c filter.Compare) filter.Verdict {
	if s := p.fields[c.Field]; s != nil && p.readErr == nil {
		return s.Judge(c)
	}
	return filter.Unknown
}

// failure reports whether the search has failed, and if so returns the refusal for a check that it has left undecided.
// Such mail must not pass, or a sender could hide an attachment behind many others.
func (p *partSearch) failure() (_ finding, failed bool) {
	if p.readErr != nil {
		return rejectFinding(reasonContent, 554, mail.Status{Class: 5, Subject: 6}, "The attachments cannot be checked: "+p.readErr.Error()), true
	}
	return rejectFinding(reasonContent, 451, mail.Status{Class: 4, Subject: 3, Detail: 2},
		"The content could not be checked in time; try again later, or send fewer attachments"), p.timedOut
}

// searchParts searches the message for the comparisons of all checks that may still match. It returns an error only if
// the draft's temporary file cannot be read. Other failures are left to the checks that they concern.
func (run *checkRun) searchParts(d *draft.Draft) error {
	wanted := map[*partSearch][]filter.Compare{}
	for i := range run.checks {
		if chk := &run.checks[i]; chk.readsContent && chk.match.Judge(run) != filter.No {
			p := run.searchFor(chk)
			wanted[p] = append(wanted[p], chk.match.Comparisons()...)
		}
	}
	for p, list := range wanted {
		clock := run.s.v.deps.searches.begin(run.s.conn.Context())
		p.search(d, list, clock)
		if errors.As(p.readErr, new(*fs.PathError)) {
			return draftDenial(p.readErr)
		}
	}
	return nil
}

// search always reads the MIME header fields, so unreadable part headers fail a comparison of body-line too. It reads
// the body lines only if a comparison in list needs them. The clock stops the comparing, but not the reading.
func (p *partSearch) search(d *draft.Draft, list []filter.Compare, clock *searchClock) {
	defer clock.end()
	limit := filter.NewLimit(clock.mustStop)
	byField := map[filter.Field][]filter.Compare{}
	for _, c := range list {
		byField[c.Field] = append(byField[c.Field], c)
	}
	p.fields = map[filter.Field]*filter.LineSearch{}
	read := func(f filter.Field, lines func(io.Reader, func(string)) error) {
		s := filter.NewLineSearch(byField[f], limit)
		p.fields[f] = s
		p.readErr = lines(d.Reader(), s.Add)
		s.End()
	}
	read(filter.MIMEHeader, recode.MIMEFields)
	if p.readErr == nil && byField[filter.BodyLine] != nil {
		read(filter.BodyLine, recode.BodyLines)
	}
	p.timedOut = limit.Reached()
}

// searchLane makes the long searches of a node take turns, so that together they occupy one processor at most.
type searchLane struct {
	// turn holds a token while a search has its turn.
	turn chan struct{}
	// timePerSearch is how long one search may run in all, without its waits.
	timePerSearch time.Duration
}

// newSearchLane returns a lane in which no search runs.
func newSearchLane() *searchLane { return &searchLane{make(chan struct{}, 1), maxSearch} }

// searchClock keeps the time of one search, and takes its turns in the lane.
type searchClock struct {
	lane   *searchLane
	ctx    context.Context
	cancel context.CancelFunc
	// left is the time that the search had left when this turn began.
	left time.Duration
	// began is when this turn began.
	began time.Time
	// hasTurn is true while the search holds the lane's token. The first turn needs none, so short searches never wait.
	hasTurn bool
}

// begin starts the clock of a new search. The caller must call its method end.
func (l *searchLane) begin(ctx context.Context) *searchClock {
	c := &searchClock{lane: l, left: l.timePerSearch, began: time.Now()}
	c.ctx, c.cancel = context.WithTimeout(ctx, maxSearchWait)
	return c
}

// mustStop reports whether the search has used up its time or was cancelled. The search calls it regularly. At the end
// of a turn it lets other searches go first, and blocks until the next turn.
func (c *searchClock) mustStop() bool {
	used := time.Since(c.began)
	if used < min(searchTurn, c.left) {
		return false
	}
	c.yield()
	c.left -= used
	if c.left <= 0 || c.ctx.Err() != nil {
		return true
	}
	select {
	case c.lane.turn <- struct{}{}:
		c.hasTurn = true
		c.began = time.Now()
		return false
	case <-c.ctx.Done():
		return true
	}
}

// yield gives the lane's token back, if the search holds it.
func (c *searchClock) yield() {
	if c.hasTurn {
		c.hasTurn = false
		<-c.lane.turn
	}
}

// end releases the lane and the timer of a finished search.
func (c *searchClock) end() {
	c.yield()
	c.cancel()
}
