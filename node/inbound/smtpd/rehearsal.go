package smtpd

import (
	"cmp"
	"context"
	"net/netip"
	"strconv"

	"github.com/postroad/postroad/node/mail"
)

// Rehearsal is the dialogue with a client that does not exist. The engine and the session judge its
// commands as they judge real ones, but there is no connection and no content. Each method returns
// nil if the command was accepted.
type Rehearsal struct{ c Conn }

// Refusal is the answer to a rehearsed command.
type Refusal struct {
	Reply mail.Reply
	// Err is the session's error, or nil if the engine itself has refused.
	Err error
	// Limit is the limit of the engine that has refused, if one has.
	Limit Limit
}

// Rehearse connects a client in h, and forgets h's earlier client. Of f, only the name and the login count.
func (s *Server) Rehearse(ctx context.Context, h *Rehearsal, client, local netip.AddrPort, f Forwarded, helo string) *Refusal {
	f.client, f.local = client, local
	h.c = Conn{server: s, cfg: s.config.Load(), log: s.log, ctx: ctx, client: client.Addr(), forward: f}
	if r := h.c.greeting(); r.code >= 400 {
		return h.refusalOf(r)
	}
	return h.refusalOf(h.c.greet(cmp.Or(helo, "unknown"), true))
}

// Conn is the connection as the session sees it.
func (h *Rehearsal) Conn() *Conn { return &h.c }

// Mail begins a transaction. A size of 0 is not declared.
func (h *Rehearsal) Mail(from string, size int64, utf8 bool) *Refusal {
	arg := "FROM:<" + from + ">"
	if size > 0 {
		arg += " SIZE=" + strconv.FormatInt(size, 10)
	}
	if utf8 {
		arg += " SMTPUTF8"
	}
	return h.refusalOf(h.c.mail(arg))
}

func (h *Rehearsal) Rcpt(to string) *Refusal {
	h.c.refusals = 0 // the limit would end the connection with a reply that nobody reads
	return h.refusalOf(h.c.rcpt("TO:<" + to + ">"))
}

func (h *Rehearsal) refusalOf(r reply) *Refusal {
	err := h.c.refusedBy
	h.c.refusedBy = nil
	if out := r.refusal(); out != nil {
		return &Refusal{*out, err, r.limit}
	}
	return nil
}

// refusal is nil for a reply that accepts.
func (r reply) refusal() *mail.Reply {
	if r.code < 400 {
		return nil
	}
	out := &mail.Reply{Code: r.code, Lines: []string{r.text}}
	if r.enh[0] > 0 {
		out.Status = mail.Status{Class: uint16(r.enh[0]), Subject: uint16(r.enh[1]), Detail: uint16(r.enh[2])}
	}
	return out
}
