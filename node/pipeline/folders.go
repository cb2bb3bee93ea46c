package pipeline

import (
	"context"
	"errors"
	"io"
	"path/filepath"

	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/store/directory"
)

// newPickup watches the pickup or the replay folder. The files of the replay folder come in
// pairs, envelope and content.
func (p *Pipeline) newPickup(folder string) (*pickup.Pickup, error) {
	return pickup.New(pickup.Config{
		Dir:       filepath.Join(p.Data, folder),
		Pairs:     folder == pickup.Replay,
		Submit:    p.submit.Submit,
		SubmitNew: p.submitNew,
		Temporary: temporary,
		Closed: func() string {
			if level, of := p.Pressure.Level(); level == pressure.High {
				return "the node is short of room: " + of.String()
			}
			return ""
		},
		Hostname: func() string { return p.Self.Spec.GetFqdn() },
		// That of a virtual server that says nothing else: the folder belongs to none.
		HopLimit:  func() int { return directory.DefaultHopCount },
		MaxSize:   func() int64 { return p.Catalog.Config().Organization().Spec.GetMaxMessageSize() },
		Domain:    p.hostDomain,
		Recipient: p.hostRecipient,
		User:      p.LocalSenders.User,
		Scanner:   p.LocalSenders.Scanner,
		Logger:    p.Logger.Named("pickup"),
	})
}

func (p *Pipeline) hostDomain(domain string) string {
	return p.Catalog.Config().HostDomain(p.Self.Name, domain)
}

func (p *Pipeline) hostRecipient(a mail.Address) mail.Address {
	return p.Catalog.Config().HostRecipient(p.Self.Name, a, p.Catalog.Lookup)
}

// Folders says what lies in the pickup and replay folders, by their names.
func (p *Pipeline) Folders() map[string]pickup.Waiting {
	return map[string]pickup.Waiting{pickup.Folder: p.pickup.Waiting(), pickup.Replay: p.replay.Waiting()}
}

// DiskReserve is the free disk space below which the node refuses mail.
func (p *Pipeline) DiskReserve() int64 {
	self, _ := p.Catalog.Config().Server(p.Self.Name)
	return max(directory.Pressure(self.Spec.GetBackPressure()).GetDiskSizeHigh(), int64(p.Spool.MinFree()))
}

// submitNew is Submit for a file with a message that is new to the organisation.
func (p *Pipeline) submitNew(ctx context.Context, s *mail.Submission, content io.Reader) error {
	conf := p.Catalog.Config()
	filtered := (s.Envelope.Local || s.Envelope.Scanned) && len(p.Milters(p.Self.GUID)) > 0
	if !filtered && !conf.Rewrites().Has(rewrite.Arrival) {
		return p.submit.Submit(s, content)
	}
	d, err := draft.Read(content, p.Data)
	if err != nil {
		return err
	}
	defer d.Close()
	if !s.Envelope.Scanned { // that mail was rewritten on its first arrival
		p.Servers.RewriteNew(conf, p.Self.Name, s.Envelope, d)
	}
	if !filtered {
		return p.submit.Submit(s, d.Reader())
	}
	err = p.Servers.SubmitLocal(ctx, s, d)
	if r, ok := errors.AsType[*vserver.LocalRefusal](err); ok && r.Temporary {
		return pickup.Postponed{Cause: r}
	}
	return err
}
