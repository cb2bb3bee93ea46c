package examine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/safefile"
)

// target is a list of smart hosts or an LMTP server. Exits with the same hosts and settings share one target, and so one attempt.
type target struct {
	hop   mail.Hop
	exits []route.Exit
	spare bool // Mail does not depend on the hosts.
}

// targets returns the targets of a kind that should answer at all times.
func (w *world) targets(kind mail.HopKind) (all []target) {
	index := map[string]int{}
	for _, e := range w.exits() {
		h := e.Hop
		opening := w.conf.Opening(e.Hop.Connector)
		spare := h.Kind == mail.HopMX && !h.ByHand && len(h.Options.Smart) > 0
		if spare {
			h.Kind = mail.HopSmartHost
			h.Hosts = h.Options.Smart
			h.Options.Smart = nil
		}
		if h.Kind != kind || opening.Remote || opening.Week != nil {
			continue
		}
		h.Connector = mail.GUID{}
		i, seen := index[h.Key()]
		if !seen {
			i = len(all)
			index[h.Key()] = i
			all = append(all, target{hop: h, spare: true})
		}
		all[i].exits = append(all[i].exits, e)
		all[i].spare = all[i].spare && spare
	}
	return all
}

func (t target) signsIn() bool { return t.hop.Options.Account != "" }

// fingerprint changes with the settings of a target, and with the content of the files of its secret.
func (t target) fingerprint() string {
	files := []string{t.hop.Options.PasswordFile}
	if t.hop.Options.OAuth != nil {
		files = t.hop.Options.OAuth.Files()
	}
	sum := sha256.New()
	fmt.Fprintf(sum, "%q", t.hop.Key())
	for _, file := range files {
		secret, _ := safefile.ReadFile(file) // The session reports a file that cannot be read.
		fmt.Fprintf(sum, "%q", secret)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// describe returns a target as package doctor judges it.
func (w *world) describe(t target, answers []doctor.HostAnswer) doctor.NextHop {
	h := doctor.NextHop{Spare: t.spare, Account: t.hop.Options.Account, PasswordFile: t.hop.Options.PasswordFile, Hosts: answers, At: container.Here()}
	h.Demo = t.hop.Kind == mail.HopSmartHost && w.trial() && !slices.ContainsFunc(t.hop.Hosts, func(host string) bool {
		return !directory.IsLoopback(strings.NewReplacer("[127.", "127.", "]:", ":").Replace(host))
	})
	for _, e := range t.exits {
		h.Objects = append(h.Objects, e.Object.String())
	}
	slices.Sort(h.Objects)
	return h
}

// nextHops tries the hosts of all targets of a kind.
func (w *world) nextHops(ctx context.Context, kind mail.HopKind) []doctor.NextHop {
	targets := w.targets(kind)
	all := make([]doctor.NextHop, len(targets))
	each(targets, func(i int, t target) {
		answers, remembered := w.try(ctx, context.Background(), t, t.fingerprint())
		all[i] = w.describe(t, answers)
		all[i].Remembered = remembered
	})
	return all
}

// try has a session with the hosts of a target, unless they have refused the same secret lately. Other runs may
// share the session, so it outlasts a caller who hangs up. Only the end of running breaks it off.
func (w *world) try(ctx, running context.Context, t target, fingerprint string) (_ []doctor.HostAnswer, remembered bool) {
	if r := w.refusals.recall(w.Host.Data, fingerprint, time.Now()); r.Answers != nil {
		w.tries.note(t, smartHostTry{fingerprint: fingerprint, at: r.At, answers: r.Answers, refused: true})
		return r.Answers, true
	}
	refused := false
	answers, remembered := w.smartHostLogins.attempt(ctx, fingerprint, "", func(ctx context.Context) (answers []doctor.HostAnswer, _ bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(running, cancel)()
		answers, refused = w.answersOf(ctx, t.hop)
		switch {
		case running.Err() != nil: // The answers are about the node's end, not about the hosts.
		case refused:
			w.refusals.keep(w.Host.Data, fingerprint, refusal{At: time.Now(), Answers: answers})
		default:
			w.refusals.forget(w.Host.Data, fingerprint)
		}
		return answers, refused
	})
	if t.hop.Kind == mail.HopSmartHost && !errors.Is(ctx.Err(), context.Canceled) {
		w.tries.note(t, smartHostTry{fingerprint: fingerprint, at: time.Now(), answers: answers, refused: refused || remembered})
	}
	return answers, remembered
}
