//go:build integration

package migration

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/postroad/postroad/test/e2e/harness"
)

type report struct {
	Same int
	Log  struct {
		NotUnderstood int `json:"lines_not_understood"`
	}
	Differences []difference
}

type difference struct {
	Kind, Text, Cure string
	Example          struct{ Client, Sender, Recipient, Before, After string }
}

// replay puts the log of the pair's Postfix to an organisation file.
func (p *pair) replay(organization string) (r report) {
	p.Helper()
	file := filepath.Join(p.TempDir(), "relay.yaml")
	log := filepath.Join(p.TempDir(), "mail.log")
	for name, text := range map[string]string{file: organization, log: p.postfix.Log()} {
		harness.WriteFile(p, name, text)
	}
	result := harness.Ctl(p, "", "replay", "--cluster", "--dns", "-o", "json", "-f", file, log)
	p.decode(result, &r)
	if result.Code != min(len(r.Differences), 1) {
		p.Errorf("replay ended with %d for %d differences: %s", result.Code, len(r.Differences), result.Stderr)
	}
	r.Differences = slices.DeleteFunc(r.Differences, func(d difference) bool {
		return d.Kind == "elsewhere" && slices.Contains(p.rerouted, d.Example.Client) || p.refusedAsRewritten(d)
	})
	return r
}

// refusedAsRewritten recognizes a limit of the replay. Postfix checks the sender that the client
// gave but logs the rewritten one, which the same sender restrictions may refuse.
func (p *pair) refusedAsRewritten(d difference) bool {
	return d.Kind == "stopped" && strings.Contains(d.Text, "-restrictions") && !slices.ContainsFunc(p.sent, func(o outcome) bool {
		return o.old.code == 250 && o.client == d.Example.Client && strings.EqualFold(o.sender, d.Example.Sender)
	})
}

// plant expects differences from a file with a mistake, and only for the client or sender that it hits.
func (p *pair) plant(organization, kind, victim string) {
	p.Helper()
	d := p.replay(organization).Differences
	if len(d) == 0 || slices.ContainsFunc(d, func(d difference) bool {
		return d.Kind != kind || d.Example.Client != victim && d.Example.Sender != victim
	}) {
		p.Errorf("expected only differences of the kind %s for %s, got %+v", kind, victim, d)
	}
}

// plantRefusal shuts out a client whose mail Postfix has delivered.
func (p *pair) plantRefusal() {
	p.Helper()
	for i, o := range p.sent {
		if len(p.in.got(p.id("old", i))) > 0 {
			p.plant(p.file+fmt.Sprintf("---\n{kind: MailRule, name: planted, spec: {action: refuse, match: client = %s}}\n", o.client), "stopped", o.client)
			return
		}
	}
	p.Log("this Postfix has delivered none of the probes")
}
