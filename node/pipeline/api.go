package pipeline

import (
	"context"

	"github.com/postroad/postroad/node/inbound/httpd"
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/spool"
)

// newAPI makes the service by which applications send mail.
func (p *Pipeline) newAPI() *httpd.Service {
	organization := func() mail.GUID { return p.Catalog.Config().Organization().GUID }
	return httpd.New(spoolNotes{p.Spool}, func(ctx context.Context, account string, origin mail.ID) (*trackingv1.SearchResponse, error) {
		return p.FollowOrigin(ctx, account, origin)
	}, organization, p.Memory, p.Data)
}

type spoolNotes struct{ *spool.Spool }

// NoteKeys implements httpd.Notes.
func (s spoolNotes) NoteKeys(prefix, from string, n int) (keys []string, err error) {
	err = s.ScanNotes(prefix, from, func(note spool.Note) bool {
		keys = append(keys, note.Key)
		return len(keys) < n
	})
	return keys, err
}
