package categorize_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
)

func TestLists(t *testing.T) {
	fates(t, map[string]string{
		"c0 news":             "[chief: alice bob TB picky]", // picky takes nothing from chief
		"c1 news":             "[chief: alice bob TB picky:5.7.1]",
		"c0 news bob news":    "bob [chief: alice TB picky]",
		"c0 digest":           "[herald: c0] [chief: alice bob TB picky]",
		"c0 both":             "c0 [chief: alice bob TB picky]",
		"<> news":             "alice bob TB picky:5.7.1",
		"c0 voids":            "voids:5.2.4",
		"c0 hub":              "hub:5.4.6",
		"c0 bob spiral":       "bob [chief: ping:5.4.6]",
		"c0 orphan":           "alice",
		"c0 masses local":     "masses:5.5.3",
		"herald masses local": "[herald: 25]",
	})
}

// RFC 3461 section 5.2.7.1.
func TestListIsFinalDelivery(t *testing.T) {
	c := categorize.New(guardedBook(t), paris1)
	for to, want := range map[string][2]int{"news": {1, 0}, "digest": {1, 0}, "both": {0, 1}} {
		e := message(t, "c0 "+to)
		e.Return = "FULL"
		e.EnvelopeID = "id"
		e.RequireTLS = true
		e.Recipients[0].Notify = mail.NotifySuccess
		e.Recipients[0].Original = "rfc822;old@example.test"
		r, err := c.Resolve(e)
		if err != nil || [2]int{len(r.Listed), len(r.Expanded)} != want {
			t.Fatalf("%s: %v, delivered %v, expanded %v", to, err, r.Listed, r.Expanded)
		}
		if k := r.Copies[0]; k.Return != "" || k.EnvelopeID != "" || !k.RequireTLS || k.Recipients[0].Notify != 0 || k.Recipients[0].Original != "" {
			t.Errorf("%s: the copy is %+v", to, k)
		}
	}
}

// In any tangle of lists, groups and forwarding, those get a stranger's message, once, to whom a
// way leads that is nowhere closed; and if nobody does, somebody is told.
func TestListsAgainstOracle(t *testing.T) {
	names := []string{"n0", "n1", "n2", "n3", "n4", "n5"}
	some := rapid.SliceOfNDistinct(rapid.SampledFrom(names), 1, 3, rapid.ID)
	rapid.Check(t, func(rt *rapid.T) {
		next := map[string][]string{}
		keeps := map[string]bool{}
		closed := map[string]bool{}
		text := ""
		for _, n := range names {
			to := some.Draw(rt, "to")
			flag := rapid.Bool().Draw(rt, "flag")
			spec := "BOX"
			switch rapid.IntRange(0, 2).Draw(rt, "kind") {
			case 0:
				next[n] = to
				spec = fmt.Sprintf("group: {members: [%s], owner: chief, reportToOwner: %v}", strings.Join(to, ","), flag)
			case 1:
				next[n] = to[:1]
				keeps[n] = flag
				spec = fmt.Sprintf("mailbox: {homeServer: paris-1, forwardTo: %s@example.test, deliverAndForward: %v}", to[0], flag)
			default:
				keeps[n] = true
			}
			closed[n] = rapid.IntRange(0, 5).Draw(rt, "closed") == 5
			text += fmt.Sprintf("%s %s, restrictions: {authenticatedSendersOnly: %v}\n", n, spec, closed[n])
		}
		to := some.Draw(rt, "recipients")
		got := fate(t, categorize.New(newBook(t, people(text)), paris1), message(t, "bob "+strings.Join(to, " ")))
		reached := map[string]bool{}
		for ; len(to) > 0; to = to[1:] {
			if n := to[0]; !reached[n] && !closed[n] {
				reached[n] = true
				to = append(to, next[n]...)
			}
		}
		want := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !reached[n] || !keeps[n] })
		served := slices.DeleteFunc(strings.Fields(strings.ReplaceAll(got, "]", "")), func(w string) bool { return strings.Contains(w, ":") })
		slices.Sort(served)
		if got == "" || !slices.Equal(served, want) {
			rt.Fatalf("%sgot %q, want %v", text, got, want)
		}
	})
}
