// Package localsenders decides which sender addresses the users of the host may write in a strict organisation.
package localsenders

import (
	"context"
	"os/exec"
	"os/user"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/vouch"
	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Policy applies localSenders of a Server to the mail of the pickup folder.
type Policy struct {
	Catalog vserver.Directory
	Server  string
	Domain  func(written string) string // the domain that stands for one of the host
	Logger  *zap.Logger

	replaced atomic.Pointer[ReplacedSender]
}

// ReplacedSender is an address that a user of the host wrote and may not use.
type ReplacedSender struct {
	User, UID string
	Address   mail.Address
	At        time.Time
}

// User limits the sender addresses of a user of the host in a strict organisation.
func (p *Policy) User(uid string) *pickup.User {
	if !p.Catalog.Config().Strict() {
		return nil
	}
	login := LoginName(uid)
	own := p.HostAddress(login, uid)
	told := false
	return &pickup.User{Own: own, May: func(a mail.Address) (bool, error) {
		a, err := p.Forbidden(login, uid, a)
		may := a.IsZero()
		// Cron writes "From: root" for every user, and that needs no administrator.
		if err == nil && !may && !told && a.Local != "root" {
			told = true
			p.replaced.Store(&ReplacedSender{login, uid, a, time.Now()})
			p.Logger.Warn("pickup_sender_replaced", zap.String("user", login), zap.Stringer("sender", a), zap.Stringer("sent_as", own),
				zap.String("cure", "to allow the address, add it to localSenders of Server/"+p.Server))
		}
		return may, err
	}}
}

// Scanner says whether a user of the host is a content filter, and whether it returns only the organisation's own mail.
func (p *Policy) Scanner(uid string) (is, ours bool) {
	self, _ := p.Catalog.Config().Server(p.Server)
	for _, s := range self.Spec.GetLocalSenders() {
		if s.GetScanner() != directoryv1.Scanner_SCANNER_UNSPECIFIED && (s.GetUser() == uid || s.GetUser() == LoginName(uid)) {
			return true, s.GetScanner() == directoryv1.Scanner_SCANNER_OUTBOUND
		}
	}
	return false, false
}

// HostAddress is the address of a user of the host.
func (p *Policy) HostAddress(login, uid string) mail.Address {
	domain := p.Domain(pickup.LocalDomain)
	if a, err := mail.ParseAddress(login + "@" + domain); err == nil {
		return a
	}
	return mail.Address{Local: uid, Domain: domain}
}

// Forbidden returns the address for which a user of the host may not write a: a itself, or one
// that rewrite rules may build from it. It is zero if the user may.
func (p *Policy) Forbidden(login, uid string, a mail.Address) (mail.Address, error) {
	if a.Key() == p.HostAddress(login, uid).Key() {
		return mail.Address{}, nil
	}
	for _, a := range append([]mail.Address{a}, p.derivedSenders(p.Catalog.Config(), a)...) {
		if may, err := p.hostUserMay(login, uid, a); !may || err != nil {
			return a, err
		}
	}
	return mail.Address{}, nil
}

// hostUserMay allows a user's own address with its aliases, the addresses in localSenders, and the
// domains of others, for which the organisation neither signs nor passes SPF.
func (p *Policy) hostUserMay(login, uid string, a mail.Address) (bool, error) {
	conf := p.Catalog.Config()
	own := p.HostAddress(login, uid)
	if a.Key() == own.Key() || !vouch.NearOurs(conf, a.Domain) {
		return true, nil
	}
	self, _ := conf.Server(p.Server)
	for _, s := range self.Spec.GetLocalSenders() {
		if s.GetUser() == login || s.GetUser() == uid {
			if may, err := vserver.SendAsCovers(p.Catalog, p.Server, s.GetSendAs(), a); may || err != nil {
				return may, err
			}
		}
	}
	holder, _, err := conf.Holder(a, p.Catalog.Lookup)
	if holder == nil || err != nil {
		return false, err
	}
	mine, _, err := conf.Holder(own, p.Catalog.Lookup)
	return mine != nil && mine.GetMetadata().GetName() == holder.GetMetadata().GetName(), err
}

// Replaced returns the last address that was replaced since the node started, unless it has
// been allowed meanwhile.
func (p *Policy) Replaced() *ReplacedSender {
	r := p.replaced.Load()
	if r == nil || !p.Catalog.Config().Strict() {
		return nil
	}
	if may, _ := p.hostUserMay(r.User, r.UID, r.Address); may {
		return nil
	}
	return r
}

// LoginName is the name of a user of the host, or the number if it has none. A static program
// reads only /etc/passwd, so getent is asked for the users of LDAP, SSSD and systemd.
func LoginName(uid string) string {
	if u, err := user.LookupId(uid); err == nil {
		return u.Username
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	line, _ := exec.CommandContext(ctx, "getent", "passwd", uid).Output() // without an answer the number serves
	if name, _, found := strings.Cut(string(line), ":"); found {
		return name
	}
	return uid
}

// derivedSenders lists the addresses that rules may build from one that a user of the host has
// written. The caller does not know where the address stands, nor the envelope sender.
func (p *Policy) derivedSenders(conf *directory.Configuration, a mail.Address) (list []mail.Address) {
	m := vserver.Rewritable(conf, p.Server, &mail.Envelope{Local: true}, nil, nil)
	m.Unknown = []filter.Field{filter.Sender, filter.Size, filter.MessageID, filter.Priority}
	for _, field := range []string{rewrite.Sender, "From", "Sender", "Resent-From", "Resent-Sender"} {
		for _, step := range conf.Rewrites().Derived(m, field, a) {
			list = append(list, step.New)
		}
	}
	return list
}
