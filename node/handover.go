package node

import (
	"iter"
	"time"

	"github.com/postroad/postroad/node/observe/audit"
	"github.com/postroad/postroad/node/observe/handover"
	"github.com/postroad/postroad/node/observe/top"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/store/daily"
)

// openHandover returns the node's record of removed hosts, which follows the configuration from now on.
func (n *Node) openHandover(p *parts, v view, records *audit.Log) *handover.Book {
	book := handover.Open(handover.Config{
		Dir: n.cfg.Data, Name: n.cfg.Name, LowOnSpace: n.lowOnSpace, Now: time.Now, Logger: n.log.Named("admin"),
		Stores: map[string]handover.Store{"top": flushedTop{n.top, v.stages.Tracking}, "audit": records},
	})
	p.add("removed hosts", v.catalog.Subscribe(book.Observe))
	return book
}

// flushedTop also hands over the counts of the events that tracking still has in memory.
type flushedTop struct {
	*top.Counter
	tracking *track.Log
}

func (t flushedTop) Files() iter.Seq2[daily.File, error] {
	_ = t.tracking.Flush() // events are counted even if they cannot be written
	return t.Counter.Files()
}
