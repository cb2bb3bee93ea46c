package doctor

import (
	"strings"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/store/directory"
)

// Codes of the checks of `security: strict`.
const (
	NotStrict     = "not-strict"
	StrictIgnored = "strict-ignored"
)

// strict reports an organisation that is not strict, or is so only on paper.
func (c ClusterFacts) strict() (found []Finding) {
	if c.Organization == nil {
		const why = "The node has no configuration."
		return []Finding{Skipped(NotStrict, why), Skipped(StrictIgnored, why)}
	}
	ignoring := verify.IgnoreStrict(c.Members)
	org := directory.KeyOf(c.Organization).String()
	if directory.IsStrict(c.Organization) {
		for _, name := range ignoring {
			found = append(found, Finding{Code: StrictIgnored, Result: Warn, Object: Etcd + " " + name,
				Text: "The member does not enforce `security: strict`, so any node can read all secrets and change the configuration through it.",
				Cure: "An etcd of your own cannot enforce the setting. Use `postroad etcd` with a certificate of the cluster's authority."})
		}
		return found
	}
	found = []Finding{Skipped(StrictIgnored, "The organisation is not strict.")}
	if c.demo() {
		return append(found, Skipped(NotStrict, "All nodes listen on loopback addresses, as in a demo."))
	}
	first := ""
	if len(ignoring) > 0 {
		first = "These members of etcd would ignore the setting: " + strings.Join(ignoring, ", ") + ". "
	}
	read := func(manual string) string {
		return first + "Read \"Strict mode\" in " + manual + "security.md. Every change then needs an administrator's context."
	}
	patch := patchCommand(org, "security=strict")
	return append(found, Finding{Code: NotStrict, Result: Warn, Object: org,
		Text: "The organisation is not strict. An intruder on one host can change the configuration of all.",
		Cure: read(manualOnHost), Paste: patch, InImage: &Variant{Cure: read(manualInImage), Paste: patch}})
}

// demo reports whether the organisation is a trial that no other host can reach.
func (c ClusterFacts) demo() bool {
	for _, g := range c.Map.GetGroups() {
		for _, s := range g.GetServers() {
			if !directory.IsLoopback(s.GetSmtpAddress()) {
				return false
			}
		}
	}
	return true
}
