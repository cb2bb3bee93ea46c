package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// catchUpTimeout is how long a review waits for the catalog to have the previous change.
	catchUpTimeout = 500 * time.Millisecond
	// longestReview is far above what the bounds of the checks allow, even for an import of a million recipients.
	longestReview = 2 * time.Minute
)

// applying makes the change of one call. It returns the warnings of the store.
type applying func(context.Context) (changes []directory.Change, revision int64, warnings []directory.Problem, err error)

// intent is what is known of a change before the store has worked it out. There is no dry run to tell more, because
// in a strict organisation that would forward the signed request, and so make the real change.
type intent struct {
	origin review.Origin
	// kinds are those of the objects that may change.
	kinds  []string
	dryRun bool
	// validates says that the store returns the warnings of its validation.
	validates bool
}

func kindsOf(objs []*directory.Object) (kinds []string) {
	for _, o := range objs {
		if kind := directory.KindOf(o); !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// reviewed makes a change, and returns it with the warnings of its review. Every call that changes the configuration goes through it.
func (s *Server) reviewed(ctx context.Context, in intent, change applying) ([]directory.Change, int64, []directory.Problem, error) {
	nodes := s.reviewedNodes()
	if !in.dryRun {
		nodes.askBefore(ctx, in.kinds)
	}
	previous := s.lastChange.Load()
	links := s.cfg.Node.LinkTable() // A deleted connector takes its state along.
	changes, revision, validation, err := change(ctx)
	if err != nil {
		return nil, 0, nil, err
	}
	req := review.Request{Stored: s.reviewedCatalog(), Changes: changes, Origin: in.origin, Validated: in.validates, Validation: validation, Nodes: nodes}
	req.Links, req.Redacted = links, getsRedactedReview(ctx)
	ctx, cancel := context.WithTimeout(ctx, spared(ctx, longestReview))
	defer cancel()
	s.awaitCatalog(ctx, previous)
	if !in.dryRun && slices.ContainsFunc(changes, func(ch directory.Change) bool { return ch.Action != directoryv1.Action_ACTION_UNCHANGED }) {
		s.lastChange.Store(revision)
		req.Undo = func() string { return s.undoAdvice(ctx, revision) }
	}
	return changes, revision, review.Of(ctx, req).Warnings, nil
}

// getsRedactedReview is false for administrators and for the owner of the socket.
func getsRedactedReview(ctx context.Context) bool {
	role := roleOf(ctx)
	return role != "" && role != trust.RoleAdmin
}

// undoAdvice is empty for a change that the log cannot take back.
func (s *Server) undoAdvice(ctx context.Context, revision int64) string {
	ctx, cancel := context.WithTimeout(ctx, spared(ctx, reviewTimeout))
	defer cancel()
	if entry, _, _ := s.cfg.Directory.Logged(ctx, revision); entry.GetFinal() != "" {
		return ""
	}
	if roleOf(ctx) == trust.RoleHelpDesk {
		return fmt.Sprintf("ask an administrator to run `postroadctl directory undo %d`", revision)
	}
	return fmt.Sprintf("run `postroadctl directory undo %d`", revision)
}

// awaitCatalog keeps the review of a script's second change from comparing with the state before its first.
func (s *Server) awaitCatalog(ctx context.Context, revision int64) {
	ctx, cancel := context.WithTimeout(ctx, spared(ctx, catchUpTimeout))
	defer cancel()
	for {
		if has, _ := s.cfg.Catalog.Version(); has >= revision {
			return
		}
		if !pace.Sleep(ctx, 5*time.Millisecond) {
			s.lastChange.CompareAndSwap(revision, 0) // A catalog that is stuck delays one review, and not all.
			return
		}
	}
}

func (s *Server) reviewedCatalog() review.Stored {
	if s.cfg.Reviewed == nil {
		return review.InMemory(s.cfg.Catalog.Configured())
	}
	return s.cfg.Reviewed
}
