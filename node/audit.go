package node

import (
	"path/filepath"

	"github.com/postroad/postroad/node/observe/audit"
)

// startAudit must come before the admin API starts, so that it stops after the last call.
func (n *Node) startAudit(p *parts) *audit.Log {
	records := audit.New(filepath.Join(n.cfg.Data, "audit"), n.cfg.Name, n.log.Named("admin"))
	p.run("audit", records.Run)
	return records
}
