package node

import (
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/observe/runs"
)

// beginRun notes whether the last run has stopped cleanly. The spool must be open, because its lock keeps other processes out.
// A node that cannot keep the record still carries mail.
func (n *Node) beginRun(p *parts) {
	history, err := runs.Begin(n.cfg.Data, time.Now())
	if err != nil {
		n.log.Warn("run_not_recorded", zap.Error(err))
	}
	n.runs = history
	if history.Unclean {
		n.log.Warn("last_run_unclean", zap.Int("count", len(n.uncleanEnds())))
	}
	p.add("record of the run", func() { n.closed("record of the run", history.End()) })
}

func (n *Node) uncleanEnds() []int64 { return n.runs.Recent(time.Now(), noticeSpeed()) }
