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

// A stranger chooses the lines that checks search, and so how long that takes.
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
	fields   map[filter.Field]*filter.LineSearch
	readErr  error // why the parts could not be read
	timedOut bool  // the time ran out
}

func (run *checkRun) searchFor(chk *check) *partSearch {
	if chk.dryRun {
		return &run.dryParts
	}
	return &run.parts
}

// JudgeLines implements filter.LinesRecord.
func (run *checkRun) JudgeLines(c filter.Compare) filter.Verdict {
	if v := run.parts.judge(c); v != filter.Unknown {
		return v
	}
	return run.dryParts.judge(c)
}

func (p *partSearch) judge(c filter.Compare) filter.Verdict {
	if s := p.fields[c.Field]; s != nil && p.readErr == nil {
		return s.Judge(c)
	}
	return filter.Unknown
}

// failure is the refusal by a check that the search has left undecided. Such mail must not pass, or
// a sender could hide an attachment behind many others.
func (p *partSearch) failure() (_ finding, failed bool) {
	if p.readErr != nil {
		return rejectFinding(reasonContent, 554, mail.Status{Class: 5, Subject: 6}, "The attachments cannot be checked: "+p.readErr.Error()), true
	}
	return rejectFinding(reasonContent, 451, mail.Status{Class: 4, Subject: 3, Detail: 2},
		"The content could not be checked in time; try again later, or send fewer attachments"), p.timedOut
}

// searchParts decides the comparisons of mime-header and body-line in the checks that may match.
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
	turn          chan struct{}
	timePerSearch time.Duration // the time for one search
}

func newSearchLane() *searchLane { return &searchLane{make(chan struct{}, 1), maxSearch} }

// searchClock counts the time of one search.
type searchClock struct {
	lane    *searchLane
	ctx     context.Context
	cancel  context.CancelFunc
	left    time.Duration // at the beginning of this turn
	began   time.Time     // this turn
	hasTurn bool          // the first turn is free
}

func (l *searchLane) begin(ctx context.Context) *searchClock {
	c := &searchClock{lane: l, left: l.timePerSearch, began: time.Now()}
	c.ctx, c.cancel = context.WithTimeout(ctx, maxSearchWait)
	return c
}

// mustStop says whether the search must end. At the end of a turn it waits for the next one.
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

func (c *searchClock) yield() {
	if c.hasTurn {
		c.hasTurn = false
		<-c.lane.turn
	}
}

func (c *searchClock) end() {
	c.yield()
	c.cancel()
}
