package console

import (
	"github.com/postroad/postroad/node/admin/view"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// limitTable marks the daily limits that are nearly used up. The other two are full whenever much mail waits.
func limitTable(accounts []*queuev1.ProviderAccount) table {
	t := plainTable(view.ProviderLimits(accounts))
	for i, a := range accounts {
		for j, l := range view.Allowances(a)[:2] {
			c := &t.Rows[i].Cells[2+j]
			switch {
			case l.GetLimit() == 0:
			case l.GetUsed() >= l.GetLimit():
				c.Level = bad
			case l.GetUsed()*5 >= l.GetLimit()*4:
				c.Level = warning
			}
		}
	}
	return t
}
