package deliver

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// The tag of ada+shop@ travels between nodes and to the LMTP store. A store that does not know the tagged address gets the
// plain one.
func TestTagsReachTheStore(t *testing.T) {
	store := mail.Hop{Kind: mail.HopLMTP, Hosts: []string{"192.0.2.1:24"}}
	for name, c := range map[string]struct {
		hop     mail.Hop
		tag     string
		refuses string // the answer to a tagged address
		asked   string
		result  string
	}{
		"LMTP":           {store, "+shop", "", "ada+shop bob", "delivered 2.0.0"},
		"not understood": {store, "+shop", "550 5.1.1 User doesn't exist", "ada+shop bob ada", "delivered 2.0.0"},
		"over quota":     {store, "+shop", "552 5.2.2 full", "ada+shop bob", "failed 5.2.2"},
		"no room":        {store, "+shop", "552 too many recipients", "ada+shop bob", "deferred 4.5.3"},
		"no SMTPUTF8":    {store, "+büro", "", "ada bob", "delivered 2.0.0"},
		"a host outside": {smartHost(), "+shop", "", "ada bob", "delivered 2.0.0"},
	} {
		for _, ext := range [][]string{nil, {"PIPELINING"}, {"PIPELINING", "CHUNKING"}} {
			synctest.Test(t, func(t *testing.T) {
				var asked []string
				f := &fake{lmtp: c.hop.Kind == mail.HopLMTP, ext: ext, script: func(verb, line string) string {
					if verb != "RCPT" {
						return ""
					}
					asked = append(asked, strings.TrimSuffix(strings.TrimPrefix(line, "RCPT TO:<"), "@x.example>"))
					return map[bool]string{true: c.refuses}[strings.Contains(line, "+")]
				}}
				m := message(body, "ada@x.example", "bob@x.example")
				m.Targets[0].Tag = c.tag
				feed := newFeed(t, m)
				feed.idle = func() bool { time.Sleep(time.Second); return false }
				if err := serve(t, c.hop, feed, f.serve); err != nil || !slices.Equal(asked, strings.Fields(c.asked)) || f.taken["bob@x.example"] != 1 {
					t.Errorf("%s, %v: %v, asked for %q, taken %v", name, ext, err, asked, f.taken)
				}
				feed.expect(map[string]string{"ada@x.example": c.result, "bob@x.example": "delivered 2.0.0"})
			})
		}
	}
}
