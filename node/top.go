package node

import (
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/postroad/postroad/node/observe/handover"
	"github.com/postroad/postroad/node/observe/top"
	"github.com/postroad/postroad/node/observe/track"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// startTop must come before the tracking log is opened, so that it stops after the last events.
func (n *Node) startTop(p *parts, o *observatory) {
	n.top = top.New(filepath.Join(n.cfg.Data, "top"), o.registry, n.log.Named("top"))
	p.run("top", n.top.Run)
}

// topOf returns the answer to Top, which includes the events that tracking still has in memory.
func (n *Node) topOf(tracking *track.Log) func(*trackingv1.TopRequest) (*trackingv1.TopResponse, error) {
	return func(req *trackingv1.TopRequest) (*trackingv1.TopResponse, error) {
		_ = tracking.Flush() // events are counted even if they cannot be written
		return n.top.Top(req, time.Now(), slices.Collect(maps.Keys(handover.ShareOf(n.cfg.Name, req.GetInherited())))...)
	}
}
