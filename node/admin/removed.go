package admin

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/postroad/postroad/node/observe/handover"
	"github.com/postroad/postroad/node/observe/track"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
)

// inventories returns those of all nodes that answer, and the silent nodes.
func (s *Server) inventories(ctx context.Context) (map[string]*handoverv1.Inventory, map[string]string) {
	answers, silent := all(ctx, s.peers, asking(handoverv1.NewHandoverServiceClient, handoverv1.HandoverServiceClient.GetInventory,
		&handoverv1.GetInventoryRequest{}))
	inventories := map[string]*handoverv1.Inventory{s.cfg.Name: s.cfg.Handover.Inventory()}
	for node, a := range answers {
		inventories[node] = a.GetInventory()
	}
	return inventories, silent
}

// survey finds out which hosts have been removed, and which node counts the history of each.
func (s *Server) survey(ctx context.Context) handover.Survey {
	if s.cfg.Handover == nil {
		return handover.Survey{}
	}
	inventories, silent := s.inventories(ctx)
	return handover.NewSurvey(s.cfg.Configuration(), s.cfg.Name, inventories, silent)
}

// surveyBeside starts a survey, if one is wanted, so that a silent node does not hold a search up twice. The result waits for it.
func (s *Server) surveyBeside(ctx context.Context, wanted bool) func() handover.Survey {
	if !wanted {
		return func() handover.Survey { return handover.Survey{} }
	}
	result := make(chan handover.Survey, 1)
	go func() { result <- s.survey(ctx) }()
	return sync.OnceValue(func() handover.Survey { return <-result })
}

// untracked returns the removed hosts that a search of a period would have asked. A time of 0 leaves that end open.
func (s *Server) untracked(survey handover.Survey, sinceUnixUs, untilUnixUs int64) []*handoverv1.RemovedHost {
	if s.cfg.Handover == nil {
		return nil
	}
	retention := cmp.Or(s.cfg.Configuration().Organization().Spec.GetTracking().GetMaxAge().AsDuration(), track.DefaultRetention)
	oldest := time.Now().Add(-retention).Truncate(24 * time.Hour) // tracking files are removed by the day
	return survey.Removed(max(sinceUnixUs/1000, oldest.UnixMilli()), untilUnixUs/1000)
}
