package examine

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

// target is a list of smart hosts or an LMTP server. Exits with the same hosts and settings share one target, and so one attempt.
type target struct {
	hop   mail.Hop
	exits []route.Exit
	spare bool // Mail does not depend on the hosts.
	// verifies says that the password needs a valid certificate. The key of the hop does not show that.
	verifies bool
}

func (t target) key() string {
	if t.verifies {
		return t.hop.Key() + "|verifies"
	}
	return t.hop.Key()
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
		t := target{hop: h, spare: true, verifies: w.conf.VerifiesForPassword(w.Stages.Self.Name, h)}
		i, seen := index[t.key()]
		if !seen {
			i = len(all)
			index[t.key()] = i
			all = append(all, t)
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
	fmt.Fprintf(sum, "%q", t.key())
	for _, file := range files {
		secret, _ := secretfile.Read(file) // The session reports a file that cannot be read.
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
		if kind == mail.HopLMTP { // A mailbox store is ours, and must answer within the time of the check.
			all[i] = w.describe(t, nil)
			for n, c := range w.Stages.Agent.CheckEach(ctx, t.hop) {
				all[i].Hosts = append(all[i].Hosts, w.answerOf(ctx, t.hop, n, c))
			}
			return
		}
		try, remembered := w.try(ctx, context.Background(), t, t.fingerprint())
		all[i] = w.weigh(t, try)
		all[i].Remembered = remembered
	})
	return all
}
